// Package archtest checks the project's structure: which modules may require what, and which
// packages may import which.
package archtest

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const root = "github.com/outboxgen/outboxgen"

// contracts is the directory of the packages that say what a store does.
const contracts = root + "/internal/runtime/store"

// metric is the package through which the runtime reports its metrics.
const metric = root + "/internal/runtime/metric"

// allowed is all that the root module may require, since every user of the runtime gets these
// requirements, too.
var allowed = map[string]bool{
	"github.com/google/uuid":          true, // event ids
	"github.com/adhocore/gronx":       true, // cron expressions
	"github.com/dave/jennifer":        true, // gen/golang
	"gopkg.in/yaml.v3":                true, // gen/source
	"golang.org/x/mod":                true, // gen/gomod
	"github.com/google/go-cmp":        true, // tests
	"github.com/rogpeppe/go-internal": true, // runtime/outboxtest, and tests
	"pgregory.net/rapid":              true, // tests
	"golang.org/x/sys":                true, // of go-internal
	"golang.org/x/tools":              true, // of go-internal

	"github.com/santhosh-tekuri/jsonschema/v6": true, // gen/importer
	"golang.org/x/text":                        true, // gen/importer

	"github.com/spf13/cobra":               true, // cmd/outboxgen
	"github.com/spf13/pflag":               true, // cmd/outboxgen
	"github.com/inconshreveable/mousetrap": true, // of cobra

	"github.com/bufbuild/protocompile": true, // internal/protoscan
	"google.golang.org/protobuf":       true, // internal/protoscan and the RPC interceptors

	"github.com/jackc/pgx/v5":        true, // the store for PostgreSQL
	"github.com/jackc/pgpassfile":    true, // of pgx
	"github.com/jackc/pgservicefile": true, // of pgx
	"github.com/jackc/puddle/v2":     true, // of pgx
	"github.com/kr/text":             true, // of yaml's tests, in the version that pgx selects
	"golang.org/x/crypto":            true, // of pgx
	"golang.org/x/sync":              true, // of pgx
}

// imports says what the packages in and below a directory of the root module may import, apart from
// the standard library and each other. Tests may import anything.
var imports = []struct {
	below string
	may   []string
}{
	{"runtime/payload", []string{"github.com/google/uuid"}},
	{"runtime/metrics", nil},
	{"runtime/tracing", []string{"github.com/google/uuid"}},
	{"runtime/health", []string{contracts, root + "/internal/runtime/handlertx",
		root + "/internal/runtime/waits"}},
	{"internal/runtime/enclosing", []string{"github.com/google/uuid"}},
	{"internal/runtime/waits", nil},
	{"internal/runtime/sizing", nil},
	{"runtime/outbox/internal/ledger", []string{contracts, root + "/internal/runtime/waits",
		root + "/internal/runtime/relayed", root + "/internal/runtime/sizing"}},
	{"runtime/outbox", []string{"github.com/google/uuid", contracts, root + "/runtime/payload",
		root + "/runtime/metrics", root + "/runtime/outbox/", root + "/internal/runtime",
		metric, root + "/runtime/tracing"}},
	{"runtime/inbox", []string{"github.com/google/uuid", contracts, root + "/runtime/payload",
		root + "/runtime/metrics", root + "/runtime/outbox", root + "/internal/runtime",
		metric, root + "/runtime/tracing", root + "/runtime/inbox/internal"}},
	{"runtime/cloudevents", []string{"github.com/google/uuid", contracts, root + "/runtime/outbox",
		root + "/internal/runtime/external"}},
	{"runtime/subscribe", []string{"github.com/google/uuid", contracts, root + "/internal/runtime",
		root + "/runtime/cloudevents", root + "/runtime/metrics", root + "/runtime/inbox",
		root + "/runtime/outbox", root + "/runtime/payload", metric}},
	{"runtime/jobs", []string{"github.com/google/uuid", root + "/runtime/", contracts, metric,
		root + "/internal/cron"}},
	{"runtime/service/servicetest", []string{root + "/runtime/", contracts,
		root + "/internal/cron"}},
	{"internal/runtime/store/postgres/pgxtx",
		[]string{"github.com/google/uuid", "github.com/jackc/pgx/v5",
			root + "/runtime/", contracts}},
	{"internal/runtime/store/postgres/pgsql", []string{"github.com/google/uuid",
		"github.com/jackc/pgx/v5/pgconn",
		root + "/runtime/", contracts}},
	{"internal/runtime/store/postgres/pgxwait", []string{"github.com/jackc/pgx/v5"}},
	{"internal/runtime/store/postgres", []string{"github.com/jackc/pgx/v5",
		root + "/runtime/", contracts,
		root + "/internal/runtime/store/tables"}},
	{"internal/runtime/store", []string{"github.com/google/uuid", root + "/runtime/", contracts,
		root + "/internal/runtime/store/tables"}},
	{"internal/runtime/store",
		[]string{"github.com/google/uuid", contracts, root + "/runtime/outbox"}},
	{"runtime/store", []string{"github.com/jackc/pgx/v5", root + "/runtime/", contracts,
		root + "/internal/runtime/store/tables"}},
	{"internal/runtime/store/tables/postgres",
		[]string{"github.com/jackc/pgx/v5", root + "/internal/runtime/store/tables"}},
	{"internal/runtime/store/tables", []string{root + "/internal/runtime/store/tables"}},
	{"runtime/stores/postgres", []string{"github.com/jackc/pgx/v5", root + "/runtime/", contracts}},
	{"runtime/login/pglogin", []string{"github.com/jackc/pgx/v5", root + "/runtime/", contracts}},
	{"runtime/idempotency/internal/rpc", []string{"github.com/google/uuid",
		root + "/runtime/", contracts,
		"google.golang.org/protobuf"}},
	{"internal/cron", []string{"github.com/adhocore/gronx"}},
	{"runtime/outboxtest/conformance", []string{"github.com/google/uuid", root + "/runtime/",
		contracts,
		root + "/internal/testutil/eventually", root + "/internal/testutil/tier"}},
	{"runtime/outboxtest", []string{"github.com/google/uuid", root + "/runtime/", contracts,
		"github.com/rogpeppe/go-internal/diff"}},
	{"runtime/", []string{"github.com/google/uuid", root + "/runtime/", contracts, metric}},
	{"internal/runtime/metric", []string{root + "/runtime/metrics"}},
	{"internal/wired", []string{root + "/runtime/"}},
	{"templates", nil},
	{"gen/escape", nil},
	{"gen/scalar", nil},
	{"gen/dialect", nil},
	{"gen/plaintext", []string{"golang.org/x/text"}},
	{"gen/diag", []string{root + "/gen/escape", root + "/gen/plaintext",
		"golang.org/x/text/width"}},
	{"gen/gomod", []string{"golang.org/x/mod/modfile"}},
	{"gen/source", []string{"gopkg.in/yaml.v3", root + "/gen/diag", root + "/gen/plaintext"}},
	{"gen/golang", []string{"github.com/dave/jennifer/jen", root + "/gen/",
		root + "/internal/shape"}},
	// Only this package reads the templates, so that their line endings never reach the output.
	{"gen/internal/embedded", []string{root + "/templates"}},
	{"gen/internal/payloadschema", []string{root + "/gen/catalogue", root + "/gen/scalar"}},
	{"gen/importer", []string{root + "/gen/", root + "/internal/", "gopkg.in/yaml.v3",
		"github.com/santhosh-tekuri/jsonschema/v6", "golang.org/x/text/unicode/norm"}},
	{"gen/layout", []string{root + "/gen", "gopkg.in/yaml.v3"}},
	{"gen", []string{root + "/gen", root + "/internal/cron", root + "/internal/shape",
		root + "/internal/runtime/store/tables",
		root + "/internal/protoscan", "golang.org/x/mod/module", "golang.org/x/mod/semver"}},
	{"cmd", []string{root + "/gen", "github.com/spf13/cobra", "github.com/spf13/pflag"}},
	// The generator and the runtime share these packages, so they import neither.
	{"internal/shape", nil},
	{"internal/protoscan", []string{root + "/internal/googletype",
		"github.com/bufbuild/protocompile", "google.golang.org/protobuf"}},
	{"internal/testutil/storesuite", []string{"github.com/google/uuid", root + "/runtime/",
		contracts, metric,
		root + "/internal/testutil/"}},
	{"internal/testutil/servicetest", []string{root + "/runtime/", contracts,
		root + "/internal/testutil/"}},
	{"internal/testutil/refdoc", []string{root + "/internal/testutil/members"}},
	{"internal/testutil/storequeries",
		[]string{root + "/gen/", root + "/internal/runtime/store/tables"}},
	{"internal/testutil/corpus", []string{"github.com/rogpeppe/go-internal/txtar"}}, // for tests
}

func goTool(t *testing.T, args ...string) []string {
	t.Helper()
	return run(t, "go", args...)
}

// run runs a command in the root of the repository and returns the lines of its output.
func run(t *testing.T, name string, args ...string) []string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = filepath.Join("..", "..")
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	cmd.Stderr = t.Output() // where go says what it downloads
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v", name, strings.Join(args, " "), err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

func TestRootModuleStaysLean(t *testing.T) {
	var mod struct {
		Require []struct{ Path string }
		Replace []struct{ Old struct{ Path string } }
	}
	if err := json.Unmarshal([]byte(strings.Join(goTool(t, "mod", "edit", "-json"), "\n")),
		&mod); err != nil {
		t.Fatal(err)
	}
	if len(mod.Require) == 0 {
		t.Fatal("no requirement was read")
	}
	for _, r := range mod.Require {
		if !allowed[r.Path] {
			t.Errorf("the root module requires %s: that belongs into a module of its own, or "+
				"into the list here with its reason", r.Path)
		}
	}
	for _, r := range mod.Replace {
		t.Errorf("the root module replaces %s, which breaks go install", r.Old.Path)
	}
}

func TestImportsRunOneWay(t *testing.T) {
	lines := goTool(t, "list", "-f", `{{.ImportPath}}{{range .Imports}} {{.}}{{end}}`, "./...")
	if len(lines) < 10 {
		t.Fatalf("only %d packages were listed", len(lines))
	}
	for _, line := range lines {
		fields := strings.Fields(line)
		pkg := strings.TrimPrefix(fields[0], root+"/")
		for _, imported := range fields[1:] {
			if strings.Contains(strings.SplitN(imported, "/", 2)[0], ".") &&
				!mayImport(pkg, imported) {
				t.Errorf("%s imports %s", pkg, imported)
			}
		}
	}
}

func mayImport(pkg, imported string) bool {
	for _, rule := range imports {
		if pkg != rule.below && !strings.HasPrefix(pkg, strings.TrimSuffix(rule.below, "/")+"/") {
			continue
		}
		for _, may := range rule.may {
			if imported == may || strings.HasPrefix(imported, strings.TrimSuffix(may, "/")+"/") {
				return true
			}
		}
		return false
	}
	return false
}
