//go:build unix && servers

package install_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// Unlike the other tests, this one installs the repository's own commits, not its working tree.
// Each module is built with the versions of its siblings that it requires. If a module needs newer
// code of a sibling, run scripts/siblings.sh.
func TestServersModulesInstallFromTheRepositoryAsItIs(t *testing.T) {
	t.Parallel()
	top, err := filepath.Abs("../../../..")
	check(t, err)
	repo := shell{dir: t.TempDir()}
	repo.run(t, "git", "clone", "--quiet", "--bare", top, ".")
	git, commit := fromGit(t, repo), repo.run(t, "git", "rev-parse", "HEAD")
	for _, pkg := range installable[1:] {
		if !strings.Contains(pkg, "/internal/") {
			m := git.newModule(t, t.TempDir())
			m.run(t, "go", "get", pkg+"@"+commit)
			m.with(goFlags("-trimpath")).run(t, "go", "build", pkg)
		}
	}
}

func TestServersSiblingsFollowTheCodeAndTheLastTag(t *testing.T) {
	t.Parallel()
	repo := release(t)
	repo.write(t, "runtime/metrics/later.go", "package metrics\n")
	repo.run(t, "git", "add", ".")
	repo.run(t, "git", "commit", "--message", "Change the runtime")
	repo.run(t, "sh", "scripts/siblings.sh")
	m := fromGit(t, repo).newModule(t, t.TempDir())
	m.run(t, "go", "get", root+"@"+version)
	m.run(t, "go", "get", root+"/runtime/publish/nats@main")
	files := m.run(t, "go", "list", "-f", "{{.GoFiles}}", root+"/runtime/metrics")
	if !strings.Contains(files, "later.go") {
		t.Errorf("got %s, want the changed runtime", files)
	}
}

func TestServersReadmeQuickStartWorks(t *testing.T) {
	t.Parallel()
	repo := untagged(t)
	block := regexp.MustCompile("(?s)```sh\n([^`]*init --example[^`]*)go run \\.").
		FindStringSubmatch(repo.read(t, "README.md"))
	if block == nil {
		t.Fatal("the README has no quick start")
	}
	// With -trimpath, the build cache applies although the module cache is new.
	user := shell{repo.dir, fromProxy(t, t.TempDir()).env}.
		with("GONOPROXY=", goFlags("-trimpath -buildvcs=false"))
	user.run(t, "sh", "-ec", strings.ReplaceAll(block[1], "&&", ";")+"go build -o program .")
	user.dir = filepath.Join(repo.dir, "../orders")
	if goMod := user.read(t, "go.mod"); strings.Contains(goMod, "replace") {
		t.Errorf("go.mod has a replace directive:\n%s", goMod)
	}
	p := user.start(t, filepath.Join(user.dir, "program"))
	eventually.True(t, "the order is handled", func() bool {
		return strings.Contains(p.log(t), "reserved stock for order")
	})
	p.stop(t, syscall.SIGINT)
}

// All commits of the test's repository have the same date, unless the script chooses another.
func TestServersSiblingsCommitSortsAfterTheVersionThatItRequires(t *testing.T) {
	t.Parallel()
	times := strings.Fields(untagged(t).run(t, "git", "log", "-2", "--format=%ct"))
	if times[0] <= times[1] {
		t.Errorf("got the commit time %s, want one after its parent's %s", times[0], times[1])
	}
}
