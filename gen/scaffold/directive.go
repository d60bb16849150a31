package scaffold

import (
	"bytes"
	"fmt"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
)

// DirectiveDir is the directory of the file with the go:generate directive. Its name sorts last,
// because go generate fails if a file that it has yet to read is removed. The last file of the
// generated package would not do, because files are also removed from the packages below and beside
// it.
const DirectiveDir = "zz_generate"

const directiveHeader = `//go:build generate

// Package generate runs outboxgen for "go generate ./...". Its directory must sort after the
// generated packages, because go generate fails if a file that it has yet to read is removed.
package generate

`

// directive returns the line that generates the catalogues that an argument selects.
func directive(argument string) string {
	if quoted := strconv.Quote(argument); strings.ContainsAny(quoted, ` \`) {
		argument = quoted
	}
	argument = strings.ReplaceAll(argument, "$", "${DOLLAR}")
	return "//go:generate go tool outboxgen generate -C .. " + argument + "\n"
}

// generation says how go generate comes to compile a new catalogue. One directive serves the whole
// module, because a second one would compile the catalogue twice, and because a catalogue of shared
// types can be anywhere in the module.
type generation struct {
	home string // the absolute path of the catalogue's directory
	root string // that of the module or, if the module is larger, of the repository
	name string // the catalogue's path, relative to root
}

// newGeneration takes the absolute paths of a catalogue and its package.
func newGeneration(catalogue, pkg string) generation {
	g := generation{home: filepath.Dir(catalogue)}
	for _, dir := range layout.Parents(pkg) {
		if layout.Contains(layout.Top(g.home), dir) {
			g.root = dir
		}
	}
	name, _ := filepath.Rel(g.root, catalogue) // both are absolute
	g.name = filepath.ToSlash(name)
	return g
}

// files returns the file with the directive, or nothing if an existing directive will do.
func (g generation) files() []output.Write {
	file, hasPattern := nextDirectiveFile(g.root)
	argument := "./..."
	if !layout.IsSearched(path.Dir(g.name)) {
		argument = g.name
	} else if hasPattern {
		return nil
	}

	name, _ := filepath.Rel(g.home, file) // both are absolute
	text := directiveHeader + directive(argument)
	return []output.Write{{Path: filepath.ToSlash(name), Data: []byte(text)}}
}

// firstCommand returns the command for the first run. The pattern finds a catalogue with another
// name than the default only once its lock names it.
func (g generation) firstCommand() string {
	if path.Base(g.name) == layout.DefaultFile {
		return "go generate ./..."
	}
	return "go tool outboxgen generate " + g.name
}

// place returns the words that say where to run the commands, unless that is beside the catalogue.
func (g generation) place() string {
	if g.root == g.home {
		return ""
	}
	return " in the module's root"
}

// nextDirectiveFile returns an unused path for a directive's file below parent, and reports whether
// an existing file there already generates every catalogue.
func nextDirectiveFile(parent string) (file string, hasPattern bool) {
	file = filepath.Join(parent, DirectiveDir, "outboxgen.go")
	for n := 2; layout.Exists(file); n++ {
		data, _ := output.ReadFile(file) // An unreadable file generates nothing.
		hasPattern = hasPattern || bytes.Contains(data, []byte("outboxgen generate -C .. ./..."))
		file = filepath.Join(parent, DirectiveDir, fmt.Sprintf("outboxgen%d.go", n))
	}
	return file, hasPattern
}
