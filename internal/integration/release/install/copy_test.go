//go:build unix && servers

package install_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/builddir"
)

var copyCommands = regexp.MustCompile("(?s)```sh\nmodule=.*?\n(.*?)go test \\./\\.\\.\\.\n```")

// The copy has another module path, so Go refuses its imports of our internal packages.
func TestServersCopiedExamplesPassTheirTests(t *testing.T) {
	t.Parallel()
	repo := release(t)
	commands := copyCommands.FindStringSubmatch(repo.read(t, "examples/README.md"))
	if commands == nil {
		t.Fatal("examples/README.md has no commands that copy a module and test it")
	}
	tool := generator(t, today)
	user := shell{repo.dir, fromProxy(t, t.TempDir()).env}.with("GONOPROXY=", "tool="+tool)
	for file := range strings.FieldsSeq(repo.run(t, "git", "ls-files", "examples/*go.mod")) {
		dir := filepath.Dir(file)
		if dir == "examples/demo" {
			continue
		}
		t.Run(filepath.Base(dir), func(t *testing.T) {
			copied := filepath.Join(builddir.New(t), "shop")
			// Nothing in the new module cache is compiled yet, so use the checkout's generator.
			script := strings.NewReplacer(
				"&&", ";", "../shop", `"$copy"`, "go tool outboxgen", `"$tool"`,
			).Replace(commands[1])
			user.with("module="+dir, "copy="+copied).run(t, "sh", "-ec", script)
			testCopy(t, module{shell: shell{copied, user.env}, fromCheckout: true})
		})
	}
}

// testCopy checks that a copied module stands alone, and runs its tests.
func testCopy(t *testing.T, m module) {
	if goMod := m.read(t, "go.mod"); strings.Contains(goMod, "=>") ||
		strings.Contains(goMod, root+"/examples") {
		t.Fatalf("go.mod still refers to the checkout or its examples:\n%s", goMod)
	}
	// Outside the checkout, postgrestest cannot find a server in .testdeps.
	tests := shell{m.dir, []string{
		"GOWORK=off", "OUTBOXGEN_TEST_PROVIDER=",
		"OUTBOXGEN_TEST_POSTGRES_URL=" + postgresenv.New(t).URL,
	}}
	out := tests.run(t, "go", "test", "-count=1", "-vet=off", "-ldflags=-s -w",
		"-modfile", m.scratchModFile(t), "./...")
	if !strings.Contains(out, "ok  \tshop.example/shop") {
		t.Errorf("no package was tested:\n%s", out)
	}
}
