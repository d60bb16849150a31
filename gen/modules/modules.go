// Package modules inspects the user's Go modules: their go.mod and go.work files, their versions of
// outboxgen, and what the go command says about them. Paths are absolute.
package modules

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/outboxgen/outboxgen/gen/gomod"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Root is the path of outboxgen's root module.
const Root = "github.com/outboxgen/outboxgen"

// moduleOfPackage returns the root of the module that receives a catalogue's package.
func moduleOfPackage(catalogue string) string {
	dir := filepath.Dir(catalogue)
	if l, _ := layout.LockIn(dir); l != nil { // Generating reports any error.
		dir = layout.Below(dir, l.Model.Go.Dir)
	}
	return layout.ModuleRoot(dir)
}

// workspace describes a go.work.
type workspace struct {
	roots   []string // the directories of the modules that it uses
	modules []string // the paths of the modules that it uses or replaces
}

// workspaceAround returns the workspace that uses the module at root, or the zero value.
func workspaceAround(root string) workspace {
	file := os.Getenv("GOWORK")
	for dir := root; file == ""; dir = filepath.Dir(dir) {
		if layout.Exists(layout.Below(dir, "go.work")) {
			file = layout.Below(dir, "go.work")
		} else if dir == filepath.Dir(dir) {
			return workspace{}
		}
	}
	if file == "off" {
		return workspace{}
	}

	data, _ := output.ReadFile(file) // The go command reports any error.
	parsed := gomod.ParseWorkspace(data)
	w := workspace{modules: parsed.Replaced}
	for _, dir := range parsed.Dirs {
		if !filepath.IsAbs(dir) {
			dir = layout.Below(filepath.Dir(file), dir)
		}
		w.roots = append(w.roots, filepath.Clean(dir))
		w.modules = append(w.modules, Around(dir).Module)
	}
	if !slices.Contains(w.roots, root) {
		return workspace{}
	}
	return w
}

// Around returns the go.mod in or above dir, or the zero File if there is none.
func Around(dir string) gomod.File {
	data, _ := output.ReadFile(layout.Below(layout.ModuleRoot(dir), "go.mod"))
	return gomod.Parse(data)
}
