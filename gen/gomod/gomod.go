// Package gomod reads what the compiler needs of a go.mod, and checks names in import paths.
//
// The package is part of the generator, and is outside the compatibility promise.
package gomod

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// File is what a go.mod says.
type File struct {
	Module   string   // the module's path; "" if it has none
	Tools    []string // the packages of its tool directives
	Requires []string // the paths of the modules that it requires directly
	// Versions has the version of each requirement, direct or indirect, by module path.
	Versions map[string]string
	// Replaced lists the modules whose required version a replace directive overrides.
	Replaced []string
}

// Parse reads a go.mod. It skips unknown directives. For a malformed file it returns only the
// module path, and leaves reporting the error to the go command.
func Parse(data []byte) File {
	parsed, err := modfile.ParseLax("go.mod", data, nil)
	if err != nil {
		return File{Module: modfile.ModulePath(data)}
	}
	f := File{Versions: map[string]string{}}
	for _, words := range directives(parsed.Syntax, "tool") {
		f.Tools = append(f.Tools, words[0])
	}
	if parsed.Module != nil {
		f.Module = parsed.Module.Mod.Path
	}
	for _, r := range parsed.Require {
		f.Versions[r.Mod.Path] = r.Mod.Version
		if !r.Indirect {
			f.Requires = append(f.Requires, r.Mod.Path)
		}
	}

	for _, words := range directives(parsed.Syntax, "replace") {
		module := words[0]
		if len(words) > 1 && (words[1] == "=>" || words[1] == f.Versions[module]) {
			f.Replaced = append(f.Replaced, module)
		}
	}
	return f
}

// Workspace is what a go.work says.
type Workspace struct {
	Dirs     []string // of the modules that it uses, as they are written
	Replaced []string // the paths of the modules that it replaces
}

// ParseWorkspace reads a go.work. A malformed file counts as empty.
func ParseWorkspace(data []byte) (w Workspace) {
	parsed, err := modfile.ParseWork("go.work", data, nil)
	if err != nil {
		return w
	}
	for _, use := range parsed.Use {
		w.Dirs = append(w.Dirs, use.Path)
	}
	for _, r := range parsed.Replace {
		w.Replaced = append(w.Replaced, r.Old.Path)
	}
	return w
}

// directives returns the arguments of each directive with a name that ParseLax does not interpret.
// Each has at least one argument.
func directives(syntax *modfile.FileSyntax, name string) [][]string {
	var all [][]string
	add := func(tokens []string) {
		if len(tokens) < 2 || tokens[0] != name {
			return
		}
		var words []string
		for _, token := range tokens[1:] {
			words = append(words, strings.Trim(token, "\"`"))
		}
		all = append(all, words)
	}

	for _, statement := range syntax.Stmt {
		switch s := statement.(type) {
		case *modfile.Line:
			add(s.Token)
		case *modfile.LineBlock:
			for _, line := range s.Line {
				add(slices.Concat(s.Token, line.Token))
			}
		}
	}
	return all
}

// unimportable are the names of directories that the go command refuses in import paths, and what
// to do about each.
var unimportable = []struct {
	name *regexp.Regexp
	help string
}{
	{regexp.MustCompile(`[^A-Za-z0-9_.~+-]`), "use letters, digits and _ . ~ + -"},
	{regexp.MustCompile(`^[~+-]`), "begin with a letter or digit"},
	{regexp.MustCompile(`\.$`), "do not end with a point"},
	{regexp.MustCompile(`(?i)^(con|prn|aux|nul|com[1-9]|lpt[1-9])(\.|$)`),
		"Windows keeps this name for itself: choose another"},
	{regexp.MustCompile(`^[^.]*~[0-9]+(\.|$)`), "do not end with ~ and digits"},
}

// ImportPathProblem says how to change the name of a directory, so that the go command can import
// packages in it. It returns "" if the name is fine.
func ImportPathProblem(name string) string {
	for _, u := range unimportable {
		if u.name.MatchString(name) {
			return u.help
		}
	}
	return ""
}
