//go:build unix && servers

package install_test

import (
	"archive/zip"
	"database/sql"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/apachekafka"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/rabbitmqenv"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testenv/suite"
	"github.com/outboxgen/outboxgen/internal/testutil/builddir"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

const frozenReleases = "../../../skew/releases/"

// frozenDrivers gives the database/sql driver of each project in a frozen release.
var frozenDrivers = map[string]string{
	"postgresql": "pgx", "databasesql": "pgx", "mysql": "mysql", "sqlite": "sqlite",
}

// drained is the sorted output of the frozen program's drain command.
var drained = []string{
	"answer answered 200 true", "answer declined 402 true", "answer done 200 true",
	"answer new 200 true", "answer pending 200 true", "answer pending-again 200 true",
	"answer waiting 200 true", "call new", "call pending",
	"chore dead", "chore new", "chore pending", "chore waiting", "delayed ready",
	"event dead", "event new", "event parked", "event pending", "event pending-again",
	"request new", "request pending-again",
}

// drainedWaiting is the output of the program in waiting/, which 29beab3b does not have.
const drainedWaiting = `status of acme: 0
status of other: 2
paused: true
paused: false
event first
event second
queue paused
grant
revoke
grant`

func TestServersReleasedProgramsAndDataSurviveAnUpgrade(t *testing.T) {
	t.Parallel()
	running := startSlowBrokers(t)
	forEachRelease(t, func(t *testing.T, m shell, _ string) {
		m.checkCompiles(t, "./...")
		runFrozenScaffolds(t, m, running)
		for project := range frozenDrivers {
			t.Run(project, func(t *testing.T) { upgradeFrozenProject(t, m, project) })
		}
		m.checkCompiles(t, "./...")
	})
}

// forEachRelease calls test with the newest frozen release and with the older ones whose turn it
// is, each in a module that uses today's outboxgen.
func forEachRelease(t *testing.T, test func(t *testing.T, m shell, commit string)) {
	// scripts/freeze.sh appends to this file, so it lists the releases from the oldest.
	archives := regexp.MustCompile(`\S+\.zip`).
		FindAllString(shell{}.read(t, frozenReleases+"SHA256SUMS"), -1)
	if len(archives) == 0 {
		t.Fatal("found no frozen release")
	}
	older, newest := archives[:len(archives)-1], archives[len(archives)-1:]
	for _, archive := range slices.Concat(newest, suite.InTurn(older...)) {
		commit := strings.TrimSuffix(archive, ".zip")
		t.Run(commit, func(t *testing.T) {
			m := frozenModule(t, "../../../..")
			files, err := zip.OpenReader(frozenReleases + archive)
			check(t, err)
			defer files.Close()
			check(t, os.CopyFS(m.dir, files))
			test(t, m, commit)
		})
	}
}

// upgradeFrozenProject drains the project's database after each stage of an upgrade.
func upgradeFrozenProject(t *testing.T, m shell, project string) {
	released, applied := m.linkFrozen(t, project), m.migrations(project)
	tool := shell{dir: "../.."}.run(t, "go", "tool", "-n", "outboxgen")
	m.run(t, tool, "generate", project+"/outbox.yaml")
	for stage, programs := range map[string][]string{
		"runtime": released, "migrated": released, "regenerated": m.linkFrozen(t, project),
	} {
		files := []string{filepath.Join(m.dir, project, "dump.sql")}
		if stage != "runtime" {
			files = append(files, m.migrations(project)[len(applied):]...)
		}
		_, url := frozenDatabase(t, project, files...)
		// The waiting work comes first, because the main program's upkeep deletes the record of a
		// pause once the dump is a week old.
		for _, waiting := range programs[1:] {
			got := shell{}.with("DATABASE_URL="+url).run(t, waiting, "drain")
			if diff := cmp.Diff(drainedWaiting, got); diff != "" {
				t.Errorf("%s: waiting work (-want +got):\n%s", stage, diff)
			}
		}
		checkDrain(t, stage, programs[0], url)
	}
}

// linkFrozen builds a frozen project's main program and, if it has one, the program in waiting/.
func (s shell) linkFrozen(t *testing.T, project string) []string {
	programs := []string{s.link(t, project)}
	if _, err := os.Stat(filepath.Join(s.dir, project, "waiting")); err == nil {
		programs = append(programs, s.link(t, project+"/waiting"))
	}
	return programs
}

func checkDrain(t *testing.T, name, program, url string) {
	got := strings.Split(shell{}.with("DATABASE_URL="+url).run(t, program, "drain"), "\n")
	slices.Sort(got)
	if diff := cmp.Diff(drained, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

// startSlowBrokers starts the brokers that the releases use one after another, and returns their
// variables. The others cannot be shared, because they drop an event whose id they have seen.
func startSlowBrokers(t *testing.T) map[string]string {
	rabbit := rabbitmqenv.New(t, rabbitmqenv.Testdeps)
	return map[string]string{
		"kafka":    "KAFKA_BROKERS=" + strings.Join(apachekafka.New(t, 1).Addresses(), ","),
		"rabbitmq": "RABBITMQ_URL=" + rabbitmqenv.URL(rabbit.Address()),
	}
}

func runFrozenScaffolds(t *testing.T, m shell, running map[string]string) {
	program := m.link(t, m.combineScaffolds(t, "postgresql/cmd"))
	for broker, create := range brokers {
		files, _ := filepath.Glob(filepath.Join(m.dir, "postgresql/cmd", broker, "*.go"))
		if len(files) == 0 { // the release is older than this transport
			continue
		}
		t.Run(broker, func(t *testing.T) {
			env := running[broker]
			if env == "" {
				var start func() error
				env, start = create(t)
				check(t, start())
			}
			runFrozenScaffold(t, m.with(strings.Fields(env)...).with("BROKER="+broker), program)
		})
	}
}

func runFrozenScaffold(t *testing.T, m shell, program string) {
	db, url := frozenDatabase(t, "postgresql", filepath.Join(m.dir, "postgresql/dump.sql"))
	p := m.with("DATABASE_URL="+url).start(t, program, "run")
	eventually.True(t, "the stubs have refused the pending event and job", func() (done bool) {
		check(t, db.QueryRow(`SELECT EXISTS (SELECT FROM inbox_dead WHERE key = 'pending')
			AND NOT EXISTS (SELECT FROM outbox WHERE key = 'pending')
			AND EXISTS (SELECT FROM job WHERE key = 'pending' AND state = 'dead')`).Scan(&done))
		return done
	})
	p.stop(t, syscall.SIGTERM)
}

// frozenModule returns an empty module that takes outboxgen from a checkout.
func frozenModule(t *testing.T, checkout string) shell {
	from, err := filepath.Abs(checkout + "/internal/integration")
	check(t, err)
	m := shell{builddir.New(t), []string{"GOWORK=off", goFlags("-mod=mod -buildvcs=false")}}
	goMod := regexp.MustCompile(`\.+/\S+`).ReplaceAllStringFunc(shell{dir: from}.read(t, "go.mod"),
		func(dir string) string { return filepath.Join(from, dir) })
	goMod = regexp.MustCompile(`(?m)^module .*`).
		ReplaceAllString(goMod, "module "+root+"/internal/skew/releases")
	m.write(t, "go.mod", goMod)
	m.write(t, "go.sum", shell{dir: from}.read(t, "go.sum"))
	return m
}

// frozenDatabase returns a new database in which the SQL files have run.
func frozenDatabase(t *testing.T, project string, files ...string) (*sql.DB, string) {
	url := "file:" + t.TempDir() +
		"/test.db?_txlock=immediate&_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)"
	switch frozenDrivers[project] {
	case "pgx":
		url = postgresenv.New(t).URL
	case "mysql":
		url = mysqlenv.Shared(t, mysqlenv.MariaDB).New(t).With("multiStatements=true")
	}
	db, err := sql.Open(frozenDrivers[project], url)
	check(t, err)
	t.Cleanup(func() { _ = db.Close() })
	for _, file := range files {
		_, err := db.Exec(shell{}.read(t, file))
		check(t, err)
	}
	return db, url
}

func (s shell) migrations(project string) []string {
	files, _ := filepath.Glob(filepath.Join(s.dir, project, "migrations/*.sql"))
	return files
}

// checkCompiles compiles packages and their dependencies. Unlike go build, it does not link the
// programs, most of which never run.
func (s shell) checkCompiles(t *testing.T, patterns ...string) {
	t.Helper()
	s.run(t, append([]string{"go", "list", "-export", "-deps"}, patterns...)...)
}

func (s shell) link(t *testing.T, dir string) string { return s.linkPackage(t, "./"+dir) }

// linkPackage returns the executable of a package, which follows any build flags. It has go run
// copy the program instead of running it, because go build does not cache executables.
func (s shell) linkPackage(t *testing.T, args ...string) string {
	out := filepath.Join(t.TempDir(), "program")
	s.with("OUT="+out).run(t,
		append([]string{"go", "run", "-exec", `sh -c 'cp "$0" "$OUT"'`}, args...)...)
	return out
}
