package releases_test

import (
	"archive/zip"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"golang.org/x/tools/txtar"

	"github.com/outboxgen/outboxgen/internal/skew"
	"github.com/outboxgen/outboxgen/internal/skew/api"
)

const here = "internal/skew/releases/"

// renamedLink breaks no program: the type is internal, and has no exported fields or methods.
const renamedLink = "Database.Link: changed from " + api.Module + "/runtime/internal/site.Link" +
	" to " + api.Module + "/runtime/internal/connbudget.Link"

func TestFrozenFilesAreUnchanged(t *testing.T) { skew.Unchanged(t, ".") }

func TestAPIIsCompatible(t *testing.T) {
	for _, name := range must(filepath.Glob("*.zip")) {
		archive := must(zip.OpenReader(name))
		defer archive.Close()
		frozen, regenerated := fstest.MapFS{}, fstest.MapFS{}
		for _, f := range archive.File {
			if strings.HasSuffix(f.Name, ".go") {
				frozen[here+f.Name] = &fstest.MapFile{Data: must(fs.ReadFile(archive, f.Name))}
			}
		}
		recorded := must(txtar.FS(txtar.Parse(must(fs.ReadFile(archive, "api.txtar")))))
		dirs := must(api.Packages(recorded, "gen", "runtime", "templates"))
		for _, catalogue := range must(fs.Glob(archive, "*/outbox.yaml")) {
			project, dir := must(fs.Sub(archive, path.Dir(catalogue))), here+path.Dir(catalogue)
			for file, data := range skew.Regenerate(t, project, api.Module+"/"+dir) {
				regenerated[path.Join(dir, file)] = data
			}
			dirs = append(dirs, must(api.Packages(frozen, dir+"/events"))...)
		}
		released := api.NewTree(skew.Root, recorded, frozen)
		today := api.NewTree(skew.Root, regenerated, os.DirFS(skew.Root))
		for _, dir := range dirs {
			breaks, err := api.Breaks(released, today, dir)
			breaks = slices.DeleteFunc(breaks, func(b string) bool { return b == renamedLink })
			if len(breaks) > 0 || err != nil {
				t.Errorf("%s: %s: %q %v", name, dir, breaks, err)
			}
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
