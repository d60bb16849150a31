//go:build servers

package generated3_test

import (
	"os"
	"path"
	"testing"
	"testing/fstest"

	"golang.org/x/tools/txtar"

	"github.com/outboxgen/outboxgen/internal/skew"
	"github.com/outboxgen/outboxgen/internal/skew/api"
)

const here = "internal/skew/generated3/"

// public are the directories whose API is recorded. The plain fixtures stand for generated packages
// without retention.
var public = []string{
	"gen", "runtime", "templates",
	"internal/fixtures/postgresql/plain", "internal/fixtures/sqlite/plain",
}

func TestAPIIsCompatible(t *testing.T) {
	checkout := os.DirFS(skew.Root)
	recorded := must(txtar.FS(must(txtar.ParseFile("api.txtar"))))
	dirs := must(api.Packages(recorded, public...))
	regenerated := fstest.MapFS{}
	for _, engine := range engines {
		for name, file := range regenerate(t, engine) {
			regenerated[path.Join(here, engine, name)] = file
		}
		dirs = append(dirs, must(api.Packages(checkout, here+engine))...)
	}
	released := api.NewTree(skew.Root, recorded, checkout)
	today := api.NewTree(skew.Root, regenerated, checkout)
	for _, dir := range dirs {
		breaks, err := api.Breaks(released, today, dir)
		if err != nil {
			t.Errorf("%s: %v", dir, err)
		}
		for _, change := range breaks {
			t.Errorf("%s: %s", dir, change)
		}
	}
	t.Logf("compared %d packages", len(dirs))
}

func TestFrozenFilesAreUnchanged(t *testing.T) { skew.Unchanged(t, ".") }

func TestReleasedMigrationsAreRecognisedWithoutTheLock(t *testing.T) {
	for _, engine := range engines {
		project := regenerate(t, engine)
		delete(project, "outboxgen.lock")
		again := skew.Regenerate(t, project, api.Module+"/"+here+engine)
		got, want := must(again.Glob("migrations/*")), must(project.Glob("migrations/*"))
		equal(t, engine, got, want)
	}
}

func regenerate(t *testing.T, engine string) fstest.MapFS {
	return skew.Regenerate(t, os.DirFS(engine), api.Module+"/"+here+engine)
}
