// Package precompiled runs sqlc in this repository, so that users need no sqlc.
//
// The statements of a service's queries.sql are embedded here. Each engine has an archive, compiled
// from SQL with placeholder names. Its entries are:
//
//	db.go, models.go    whole files
//	head                the start of queries.sql.go, with every import that it may need
//	query/NAME/HASH     the declarations for a query whose SQL has that hash
//
// Command querygen compiles the statements of the runtime's store.
package precompiled

import (
	"embed"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/sql"
)

//go:generate go run ./update

//go:embed archives
var archives embed.FS

const (
	entryStart  = "\n=== " // followed by the entry's name and a newline
	headEntry   = "head"
	queriesFile = "queries.sql.go"
)

// Files returns the Go files, by name, that sqlc generates from the SQL of a database.
func Files(db catalogue.Database) (map[string][]byte, error) {
	data, err := embedded.Text{FS: archives}.ReadFile("archives/" + db.Engine + ".txt")
	if err != nil {
		return nil, err
	}
	queries, err := sql.OwnQueries(withPlaceholders(db))
	if err != nil {
		return nil, err
	}
	rename, err := sql.NamesOf(db).Renamer()
	if err != nil {
		return nil, err
	}

	files, entries := map[string][]byte{}, map[string]string{}
	for _, entry := range strings.Split(string(data), entryStart)[1:] {
		name, text, _ := strings.Cut(entry, "\n")
		entries[name] = text
		if path.Ext(name) == ".go" {
			files[name] = []byte(text)
		}
	}

	declarations := map[string]string{}
	for _, q := range queries {
		code := entries[queryEntry(q)]
		if code == "" {
			return nil, fmt.Errorf("query %s has not been compiled: run \"make generate\" in "+
				"outboxgen's repository, or pass --sqlc", q.Name)
		}
		declarations[q.Name] = rename(code)
	}
	files[queriesFile] = assemble(entries[headEntry], declarations)
	return files, nil
}

func queryEntry(q sql.Query) string {
	hash := output.Hash([]byte(q.Text))
	return "query/" + q.Name + "/" + hash[len(hash)-12:]
}

var (
	importLine = regexp.MustCompile(`(?m)^\t"(?:.*?/)??(\w+)(?:/v\d+)?"\n`)
	notCode    = regexp.MustCompile("//.*|\"`\"|`[^`]*`")
)

// assemble returns a Go file with the declarations in order of name, and no unused imports.
func assemble(head string, declarations map[string]string) []byte {
	var sorted []string
	for _, name := range slices.Sorted(maps.Keys(declarations)) {
		sorted = append(sorted, declarations[name])
	}
	body := strings.Join(sorted, "\n")
	code := notCode.ReplaceAllString(body, "")
	head = importLine.ReplaceAllStringFunc(head, func(line string) string {
		if strings.Contains(code, importLine.FindStringSubmatch(line)[1]+".") {
			return line
		}
		return ""
	})
	head = strings.NewReplacer("(\n\n", "(\n", "\n\n)", "\n)").Replace(head)
	return []byte(strings.Replace(head, "import (\n)\n\n", "", 1) + body)
}
