// Package corpus reads the small catalogues of gen/golang/testdata/corpus. Each shows one thing
// that the language can say: the Go that is made of it, payloads that this takes, and some that it
// refuses.
package corpus

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/rogpeppe/go-internal/txtar"
)

// Case is a catalogue and what is known of it.
type Case struct {
	Name      string // a directory's
	Catalogue []byte // with all required keys
	Payloads  []Payload
	Want      *[]byte // the Go, which Save writes
}

// Payload is JSON of the first event of a catalogue.
type Payload struct {
	JSON string
	Want string // what is written of what was read; "" if it is refused
}

// File is an archive of cases.
type File struct {
	Cases []Case

	path    string
	archive *txtar.Archive
}

// Read returns the archives of a directory.
func Read(dir string) ([]File, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err != nil || len(paths) == 0 {
		return nil, fmt.Errorf("corpus: %s has no archives: %v", dir, err)
	}
	var files []File
	for _, path := range paths {
		archive, err := txtar.ParseFile(path)
		if err != nil {
			return nil, err
		}
		f := File{path: path, archive: archive}
		if err := f.read(); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		files = append(files, f)
	}
	return files, nil
}

func (f *File) read() error {
	all := f.archive.Files
	if len(all)%3 != 0 {
		return fmt.Errorf("a case has three files, and there are %d", len(all))
	}
	for i := 0; i < len(all); i += 3 {
		name := path.Dir(all[i].Name)
		for j, part := range []string{"outbox.yaml", "payloads", "want.go"} {
			if all[i+j].Name != path.Join(name, part) {
				return fmt.Errorf("%s stands where %s/%s should", all[i+j].Name, name, part)
			}
		}
		c := Case{Name: name, Catalogue: complete(all[i].Data), Want: &all[i+2].Data}
		for line := range strings.SplitSeq(strings.TrimSpace(string(all[i+1].Data)), "\n") {
			verdict, json, _ := strings.Cut(line, " ")
			in, out, changed := strings.Cut(json, " => ")
			if !changed {
				out = in
			}
			if verdict == "no" {
				out = ""
			}
			c.Payloads = append(c.Payloads, Payload{JSON: in, Want: out})
		}
		f.Cases = append(f.Cases, c)
	}
	return nil
}

// Save writes the archive with the Go of its cases.
func (f *File) Save() error { return os.WriteFile(f.path, txtar.Format(f.archive), 0o644) }

// required are the keys that a case gets if it lacks them.
var required = []struct{ key, line string }{
	{"outboxgen", "outboxgen: 1\n"},
	{"service", "service: corpus\n"},
	{"go", "go: {package: events, dir: .}\n"},
	{"database", "database: {engine: postgresql}\n"},
	{"defaults", "defaults: {topic: corpus}\n"},
}

func complete(yaml []byte) []byte {
	for _, r := range required {
		if !regexp.MustCompile(`(?m)^` + r.key + `:`).Match(yaml) {
			yaml = append(yaml[:len(yaml):len(yaml)], r.line...)
		}
	}
	return yaml
}

// perCatalogue matches the files that differ from one catalogue to the next.
var perCatalogue = regexp.MustCompile(`^(types|privacy|payloadtypes|.*_v[0-9]+)\.gen\.go$`)

// IsItsOwn reports whether a generated file depends on what a catalogue declares.
func IsItsOwn(name string) bool { return perCatalogue.MatchString(path.Base(name)) }
