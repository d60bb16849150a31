package archtest

import (
	"os"
	"path"
	"path/filepath"
	"testing"

	"golang.org/x/mod/modfile"
)

// The tests run in the workspace, which selects the highest version that any module requires. A
// module that required a lower one would give its users a version that no test has run on.
func TestModulesShareDependencyVersions(t *testing.T) {
	type use struct{ version, dir string }
	first := map[string]use{}
	for _, file := range findFiles(t, `^((bench|examples|internal|runtime)/.*)?go\.mod$`) {
		dir := path.Dir(file)
		for name, version := range requirements(t, dir) {
			if other, ok := first[name]; !ok {
				first[name] = use{version, dir}
			} else if other.version != version {
				t.Errorf("%s is %s in %s, but %s in %s",
					name, version, dir, other.version, other.dir)
			}
		}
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
