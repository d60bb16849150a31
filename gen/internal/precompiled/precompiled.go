// Package precompiled embeds sqlc's Go output, so that users need no sqlc.
//
// Each engine has an archive, compiled from SQL with placeholder names. Its entries are:
//
//	db.go, copyfrom.go    whole files
//	head/FILE             the start of a file, with every import that it may need
//	query/NAME/HASH       the declarations for a query whose SQL has that hash
//	debezium/query/…      the same, where Debezium's columns change the expansion of *
//	model/FEATURE/NAME    a struct that a feature adds or changes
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
	modelsFile  = "models.go"
	queriesFile = "queries.sql.go"
)

// Files returns the Go files, by name, that sqlc generates from the SQL of a database.
func Files(db catalogue.Database) (map[string][]byte, error) {
	data, err := embedded.Text{FS: archives}.ReadFile("archives/" + db.Engine + ".txt")
	if err != nil {
		return nil, err
	}
	rendered, err := sql.Render(withPlaceholders(db), "")
	if err != nil {
		return nil, err
	}
	rename := renamer(db)
	files, entries := map[string][]byte{}, map[string]string{}
	for _, entry := range strings.Split(string(data), entryStart)[1:] {
		name, text, _ := strings.Cut(entry, "\n")
		entries[name] = rename(text)
		if path.Dir(name) == "." {
			files[name] = []byte(entries[name])
		}
	}

	models := map[string]string{}
	for _, feature := range db.Features {
		for entry, text := range entries {
			if path.Dir(entry) == "model/"+string(feature) {
				models[rename(path.Base(entry))] = text
			}
		}
	}
	files[modelsFile] = assemble(entries["head/"+modelsFile], models)

	_, queries := split(rendered.Queries, querySQL)
	for name, text := range queries {
		entry := queryEntry(name, text)
		if db.Has(catalogue.FeatureDebezium) && entries["debezium/"+entry] != "" {
			entry = "debezium/" + entry
		}
		if queries[name] = entries[entry]; queries[name] == "" {
			return nil, fmt.Errorf("query %s has not been compiled: run \"make generate\" in "+
				"outboxgen's repository, or pass --sqlc", name)
		}
	}
	files[queriesFile] = assemble(entries["head/"+queriesFile], queries)
	return files, nil
}

func queryEntry(name, text string) string {
	hash := output.Hash([]byte(text))
	return "query/" + name + "/" + hash[len(hash)-12:]
}

var querySQL = regexp.MustCompile(`(?m)^-- name: (\w+)`)

// split cuts text before each match of start. It returns the text before the first match, and the
// other parts by the name that start captures.
func split(text []byte, start *regexp.Regexp) (head string, parts map[string]string) {
	head, parts = string(text), map[string]string{}
	for _, m := range slices.Backward(start.FindAllStringSubmatchIndex(head, -1)) {
		parts[head[m[2]:m[3]]] = strings.TrimSpace(head[m[0]:]) + "\n"
		head = head[:m[0]]
	}
	return head, parts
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
