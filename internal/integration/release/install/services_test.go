//go:build unix && servers

package install_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// services holds the programs of two services. The variable BROKER selects their transport.
type services struct {
	dir                            string
	load                           string
	orders, oldBilling, newBilling string
}

// buildServices installs orders from git and billing from zips. The old billing is built before
// orders has ledger.posted; the new one handles it.
func buildServices(t *testing.T) services {
	s := services{dir: t.TempDir()}
	git, testdata := releaseFromGit(t), shell{dir: "testdata"}
	orders := installService(t, git, filepath.Join(s.dir, "orders"))
	billing := installService(t, releaseFromZips(t), filepath.Join(s.dir, "billing"))
	tool := orders.build(t, root+"/cmd/outboxgen")

	ordersYAML, billingYAML := testdata.read(t, "orders.yaml"), testdata.read(t, "billing.yaml")
	withoutLedger, _, _ := strings.Cut(ordersYAML, "  ledger.posted@1:")
	orders.write(t, "outbox.yaml", withoutLedger)
	s.oldBilling = billing.scaffold(t, tool, billingYAML)
	s.orders = orders.scaffold(t, tool, ordersYAML)
	s.newBilling = billing.scaffold(t, tool,
		strings.Replace(billingYAML, "handles: [", "handles: [orders:ledger.posted@1, ", 1))
	orders.write(t, "load/main.go", testdata.read(t, "load/main.go"))
	s.load = orders.build(t, "./load")
	return s
}

// installService uses this module's third-party versions, which are already compiled.
func installService(t *testing.T, r route, dir string) module {
	m := r.newModule(t, dir)
	edit := []string{"go", "mod", "edit"}
	for _, required := range regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`).
		FindAllStringSubmatch(shell{}.read(t, "../../go.mod"), -1) {
		if !strings.HasPrefix(required[1], root) {
			edit = append(edit, "-require="+required[1]+"@"+required[2])
		}
	}
	m.run(t, edit...)
	m.write(t, "go.sum", shell{}.read(t, "../../go.sum"))
	m.run(t, "go", "get", "-tool", root+"/cmd/outboxgen@latest")
	return m
}

var handlerStub = regexp.MustCompile(`return errors.New\(.*`)

const handler = `_, err := tx.Exec(ctx, "INSERT INTO effects (key, n) VALUES ($1, $2)",
		e.Account, e.N)
	return errors.Join(err)`

// scaffold builds the output of init --relay for each broker, changing only the handlers' bodies.
func (m module) scaffold(t *testing.T, tool, catalogue string) string {
	m.write(t, "outbox.yaml", catalogue)
	m.run(t, tool, "generate")
	check(t, os.RemoveAll(filepath.Join(m.dir, "cmd")))
	for broker := range brokers {
		m.run(t, tool, "init", "--relay", "cmd/"+broker, "--broker", broker)
		file := "cmd/" + broker + "/consumers.go"
		m.write(t, file, handlerStub.ReplaceAllLiteralString(m.read(t, file), handler))
	}
	m.run(t, "go", "mod", "tidy")
	return m.build(t, "./"+m.combineScaffolds(t, "cmd"))
}

// combineScaffolds writes one program that contains each broker's scaffold in dir, because linking
// is slow. The variable BROKER selects the scaffold to run. It returns the program's directory.
func (s shell) combineScaffolds(t *testing.T, dir string) string {
	combined, modulePath := dir+"/combined", strings.Fields(s.read(t, "go.mod"))[1]
	var imports, cases string
	for _, broker := range slices.Sorted(maps.Keys(brokers)) {
		files, _ := filepath.Glob(filepath.Join(s.dir, dir, broker, "*.go"))
		library := combined + "/" + broker
		for _, file := range files {
			s.write(t, library+"/"+filepath.Base(file),
				mainClause.ReplaceAllString(shell{}.read(t, file), "package scaffold"))
		}
		s.write(t, library+"/export.go", "package scaffold\nvar Main = main\n")
		imports += fmt.Sprintf("import %s %q\n", broker, modulePath+"/"+library)
		cases += fmt.Sprintf("%q: %[1]s.Main, ", broker)
	}
	s.write(t, combined+"/main.go", "package main\nimport \"os\"\n"+imports+
		"func main() { map[string]func(){"+cases+"}[os.Getenv(\"BROKER\")]() }\n")
	return combined
}

var mainClause = regexp.MustCompile(`(?m)^package main$`)

// build compiles a package from the installed files and returns the output's path. The build cache
// is keyed by directory, so building in the private module cache would recompile every dependency.
// Instead it uses the shared cache, and a scratch go.mod that points to our installed modules.
func (m module) build(t *testing.T, pkg string) string {
	return shell{m.dir, []string{"GOWORK=off"}}.linkPackage(t, "-modfile", m.scratchModFile(t), pkg)
}

// compile is like build, with another go command.
func (m module) compile(t *testing.T, pkg string, command ...string) string {
	out := filepath.Join(t.TempDir(), "out")
	shell{m.dir, []string{"GOWORK=off"}}.run(t, slices.Concat([]string{"go"}, command, []string{
		"-ldflags=-s -w", "-o", out, "-modfile", m.scratchModFile(t), pkg,
	})...)
	return out
}

var ourRequirement = regexp.MustCompile(`(` + root + `\S*) (v\S+)`)

// scratchModFile returns a copy of go.mod that replaces our modules with directories.
func (m module) scratchModFile(t *testing.T) string {
	scratch, goMod := shell{dir: t.TempDir()}, m.read(t, "go.mod")
	for _, required := range ourRequirement.FindAllStringSubmatch(goMod, -1) {
		installed := filepath.Join(m.cache, required[1]+"@"+required[2])
		if m.fromCheckout {
			installed, _ = filepath.Abs("../../../.." + strings.TrimPrefix(required[1], root))
		}
		goMod += "replace " + required[1] + " => " + installed + "\n"
	}
	// Under -trimpath, the build cache is keyed by a module's version, even if it is replaced.
	// Requiring the same version everywhere therefore compiles the same files only once.
	if m.fromCheckout {
		version := ourRequirement.FindStringSubmatch(shell{}.read(t, "../../go.mod"))[2]
		goMod = ourRequirement.ReplaceAllString(goMod, "$1 "+version)
	}
	scratch.write(t, "go.mod", goMod)
	scratch.write(t, "go.sum", m.read(t, "go.sum"))
	return filepath.Join(scratch.dir, "go.mod")
}

// goFlags adds to GOFLAGS. Dropping the test's own flags would compile every dependency again.
func goFlags(flags string) string { return "GOFLAGS=" + os.Getenv("GOFLAGS") + " " + flags }

func (s shell) with(env ...string) shell { return shell{s.dir, slices.Concat(s.env, env)} }

func (s shell) read(t *testing.T, name string) string {
	data, err := os.ReadFile(filepath.Join(s.dir, name))
	check(t, err)
	return string(data)
}
