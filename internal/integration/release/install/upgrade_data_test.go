//go:build unix && servers

package install_test

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// drained is the sorted output of the command drain of testdata/released.
var drained = []string{
	"answer answered 200 true", "answer declined 402 true", "answer done 200 true",
	"answer new 200 true", "answer pending 200 true", "answer pending-again 200 true",
	"answer waiting 200 true", "call new", "call pending",
	"chore dead", "chore new", "chore pending", "chore waiting", "delayed ready",
	"event dead", "event new", "event parked", "event pending", "event pending-again",
	"request new", "request pending-again",
}

// drainedWaiting is the output of that program's command drain-waiting.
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

// Each release's projects are regenerated, and their databases are migrated. Today's program then
// completes the work that the release left in every state.
func TestServersUpgradeOpensTheDataOfEveryRelease(t *testing.T) {
	t.Parallel()
	tool, fresh, programs := generator(t, today), userModule(t, today), map[string]string{}
	for project := range drivers {
		fresh.writeProject(t, "released", project, "")
		fresh.run(t, tool, "generate", project+"/outbox.yaml")
		programs[project] = fresh.link(t, project)
	}

	for _, release := range listArchives(t) {
		if release == "unversioned" || release == "v0.1.0" {
			continue // These have other catalogues, and so their own tests.
		}
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			m := unpack(t, release)
			for project, program := range programs {
				t.Run(project, func(t *testing.T) {
					upgradeAndDrain(t, m, release, project, tool, program)
				})
			}
			t.Run("debezium", func(t *testing.T) {
				m.leaveLegacyDefaults(t, release, "debezium")
				m.regenerate(t, tool, "debezium")
			})
		})
	}
}

func upgradeAndDrain(t *testing.T, m shell, release, project, tool, program string) {
	m.leaveLegacyDefaults(t, release, project)
	added := m.regenerate(t, tool, project)
	dump := filepath.Join(m.dir, project, "dump.sql")
	_, url := newDatabase(t, project, append([]string{dump}, added...)...)

	// The waiting work comes first, because the upkeep in drain deletes the record of a pause once
	// the dump is a week old. Release 0.2 had no such work.
	if release != "v0.2.0" {
		got := shell{}.with("DATABASE_URL="+url).run(t, program, "drain-waiting")
		equal(t, "waiting work", got, drainedWaiting)
	}
	checkDrain(t, program, url)
}

func checkDrain(t *testing.T, program, url string) {
	t.Helper()
	got := strings.Split(shell{}.with("DATABASE_URL="+url).run(t, program, "drain"), "\n")
	slices.Sort(got)
	equal(t, "effects", got, drained)
}

// leaveLegacyDefaults takes the upgrade step that projects of release 0.2 and earlier need.
func (s shell) leaveLegacyDefaults(t *testing.T, release, project string) {
	if slices.Contains([]string{"unversioned", "v0.1.0", "v0.2.0"}, release) {
		catalogue := project + "/outbox.yaml"
		s.write(t, catalogue, s.read(t, catalogue)+"legacy_defaults: false\n")
	}
}

// listArchives returns the names of the archives. It fails the test if one has changed, because an
// archive stands for what users have stored.
func listArchives(t *testing.T) (names []string) {
	dir := shell{dir: archives}
	for line := range strings.Lines(dir.read(t, "SHA256SUMS")) {
		want, file, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if got := fmt.Sprintf("%x", sha256.Sum256([]byte(dir.read(t, file)))); got != want {
			t.Fatalf("%s has changed, but a release's data must stay as it was written", file)
		}
		names = append(names, strings.TrimSuffix(file, ".zip"))
	}

	files, _ := filepath.Glob(archives + "*.zip")
	if len(names) == 0 || len(names) != len(files) {
		t.Fatalf("SHA256SUMS lists %d of the %d archives", len(names), len(files))
	}
	return names
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}
