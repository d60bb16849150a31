// Package baseline compares a catalogue with an earlier state of it, which --against names: a git
// revision, a directory or a file. It also repairs the migrations and the lock of a branch that
// conflicts with its baseline.
package baseline

import (
	"io"
	"path/filepath"

	"github.com/outboxgen/outboxgen/gen/organisation"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Branch is a catalogue in the working tree. The caller holds the lock of its directory.
type Branch struct {
	output.Dir        // the catalogue's directory
	File       string // the catalogue's path as messages show it
	Path       string // the catalogue's absolute path
	WorkDir    string // the absolute directory that a baseline's path starts from
	// Within is the catalogue's directory, relative to the DIR of an argument DIR/... A baseline
	// that is a directory has the catalogue at the same place.
	Within string

	// UsesMergeBase compares with the last commit that the branch shares with the baseline.
	UsesMergeBase bool
	// Services has the catalogues whose consumers the changes can affect. It may be nil.
	Services *organisation.Organisation

	Progress, Warnings io.Writer
}

func (b *Branch) absolute(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(b.WorkDir, name)
}
