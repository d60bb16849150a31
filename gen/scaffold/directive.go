package scaffold

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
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

// directiveFiles returns the files that make go generate compile a catalogue, given the absolute
// paths of the catalogue and its package. The first file's directory is in the closest directory
// that contains both. The module's root gets a file too, because a catalogue of shared types can be
// anywhere in the module and has no directive of its own.
func directiveFiles(catalogue, pkg string) (files []output.Write) {
	home, parents := filepath.Dir(catalogue), layout.Parents(pkg)
	root := parents[len(parents)-1]
	own := root
	holdsCatalogue := func(dir string) bool { return layout.Contains(dir, home) }
	if at := slices.IndexFunc(parents, holdsCatalogue); at >= 0 {
		own = parents[at]
	}
	add := func(parent, lines string) {
		file, hasPattern := nextDirectiveFile(parent)
		if !hasPattern {
			lines += directive("./...")
		}
		if lines != "" {
			name, _ := filepath.Rel(home, file) // both are absolute
			files = append(files,
				output.Write{Path: filepath.ToSlash(name), Data: []byte(directiveHeader + lines)})
		}
	}
	if name, _ := filepath.Rel(own, catalogue); layout.IsFoundWithoutLock(name) {
		add(own, "")
	} else {
		add(own, directive(filepath.ToSlash(name)))
	}
	if root != own && layout.Contains(layout.Top(home), root) {
		add(root, "")
	}
	return files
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
