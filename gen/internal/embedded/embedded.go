// Package embedded reads embedded text with Unix line endings. A clone on Windows can have others,
// and a generator that is built from it must write the same files as every other build.
package embedded

import (
	"bytes"
	"io/fs"

	"github.com/outboxgen/outboxgen/internal/runtime/store"
	"github.com/outboxgen/outboxgen/templates"
)

// Templates has the files of package templates.
var Templates = Text{templates.FS}

// Queries has the SQL of the runtime's store.
var Queries = Text{store.Queries}

// Text is a file system of text files. Only ReadFile changes their line endings, which suffices for
// fs.ReadFile and for parsing templates.
type Text struct{ fs.FS }

// ReadFile implements fs.ReadFileFS.
func (t Text) ReadFile(name string) ([]byte, error) {
	data, err := fs.ReadFile(t.FS, name)
	if bytes.IndexByte(data, '\r') < 0 {
		return data, err // the usual case, which needs no copy
	}
	return bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), err
}
