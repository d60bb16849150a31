package migrate

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/output"
)

// sumName is the name of the file by which atlas notices that a migration was edited.
const sumName = "atlas.sum"

// sumIgnored matches a file whose first line keeps it out of atlas.sum.
var sumIgnored = regexp.MustCompile(`^[ -~]*atlas:sum +ignore\r?(?:\n|$)`)

// planSum adds atlas.sum to the plan, computed for the directory as it will be after this run. If
// no migration changes, it leaves an existing file alone. It returns an error if the existing file
// is already out of date, because rewriting it would hide edits that Atlas would reject.
func (p *planner) planSum() error {
	dir := p.Catalogue.Migrations.Dir
	before, after := map[string][]byte{}, map[string][]byte{}
	for _, name := range p.names {
		data, err := p.readFile(path.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) || !strings.HasSuffix(name, ".sql") {
			continue
		} else if err != nil {
			return fmt.Errorf("migrations: %w", err)
		}
		before[name], after[name] = data, data
	}
	for _, stale := range p.result.Stale {
		if path.Dir(stale) == dir {
			delete(after, path.Base(stale))
		}
	}
	for _, f := range p.result.Files {
		after[path.Base(f.Path)] = f.Data
	}
	at := path.Join(dir, sumName)
	old, err := p.readFile(at)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("migrations: %w", err)
	case atlasSum(before) == atlasSum(after):
		return nil
	case !p.approves(old, before):
		d := diag.New(diag.MigrationSum, diag.Pos{File: p.Display(at)},
			"migrations were added or edited since this file was written").
			WithHelp("review the changes, then run: atlas migrate hash")
		return &Violation{Diagnostic: d, Sources: map[string][]byte{p.Display(at): old}}
	}
	p.result.Files = append(p.result.Files, output.File{Path: at, Data: []byte(atlasSum(after))})
	return nil
}

// approves reports whether sum is the correct atlas.sum for files. The sum may omit outboxgen's own
// migrations, because a killed run may have written them without updating it.
func (p *planner) approves(sum []byte, files map[string][]byte) bool {
	listed := map[string][]byte{}
	for name, data := range files {
		ours := slices.ContainsFunc(p.result.Files,
			func(f output.File) bool { return path.Base(f.Path) == name })
		if !ours || bytes.Contains(sum, []byte("\n"+name+" ")) {
			listed[name] = data
		}
	}
	return atlasSum(listed) == string(sum)
}

// atlasSum returns the contents of atlas.sum for the given migrations. Each line after the first
// has a file's name, and the SHA-256 of all names and contents up to and including that file. The
// first line is a hash of those names and hashes. See
// https://atlasgo.io/concepts/migration-directory-integrity.
func atlasSum(files map[string][]byte) string {
	all, lines, total := sha256.New(), "", sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		all.Write([]byte(name))
		if sumIgnored.Match(files[name]) {
			continue
		}
		all.Write(files[name])
		sum := base64.StdEncoding.EncodeToString(all.Sum(nil))
		total.Write([]byte(name + sum))
		lines += name + " h1:" + sum + "\n"
	}
	return "h1:" + base64.StdEncoding.EncodeToString(total.Sum(nil)) + "\n" + lines
}

// HasCurrentSum reports whether a directory has an atlas.sum that matches its migrations.
func HasCurrentSum(files fs.FS, dir string) bool {
	names, _ := list(files, dir) // a file that cannot be read makes the sum differ
	migrations := map[string][]byte{}
	for _, name := range names {
		if strings.HasSuffix(name, ".sql") {
			migrations[name], _ = fs.ReadFile(files, path.Join(dir, name))
		}
	}
	sum, _ := fs.ReadFile(files, path.Join(dir, sumName))
	return string(sum) == atlasSum(migrations)
}
