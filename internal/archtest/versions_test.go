package archtest

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
)

// A second version of a dependency makes the tests compile all its importers again.
func TestTestModulesShareDependencyVersions(t *testing.T) {
	type use struct{ version, dir string }
	first := map[string]use{}
	for _, file := range findFiles(t, `^(bench|examples|internal)/.*go\.mod$`) {
		dir := path.Dir(file)
		if dir == "internal/testenv" { // postgrestest requires it
			continue
		}
		for name, version := range requirements(t, dir) {
			if dir == onOldestPgx && strings.HasPrefix(name, "github.com/jackc/") {
				continue
			}
			if other, ok := first[name]; !ok {
				first[name] = use{version, dir}
			} else if other.version != version {
				t.Errorf("%s is %s in %s, but %s in %s",
					name, version, dir, other.version, other.dir)
			}
		}
	}
}

// onOldestPgx is the module that compiles and runs generated code on the oldest supported pgx.
const onOldestPgx = "internal/fixtures"

func TestOldestPgxStaysTested(t *testing.T) {
	const oldest = "v5.7.6"
	if got := requirements(t, onOldestPgx)["github.com/jackc/pgx/v5"]; got != oldest {
		t.Errorf("%s requires pgx %s, want %s", onOldestPgx, got, oldest)
	}
}

func requirements(t *testing.T, dir string) map[string]string {
	t.Helper()
	name := filepath.Join("..", "..", dir, "go.mod")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.ParseLax(name, data, nil)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, r := range file.Require {
		versions[r.Mod.Path] = r.Mod.Version
	}
	return versions
}
