//go:build unix && servers

// Package install_test releases a copy of the repository, then installs and deploys it as users do.
// The tests named TestServersUpgrade prove that upgrades from earlier releases work.
package install_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	owner   = "github.com/outboxgen"
	root    = owner + "/outboxgen"
	version = "v0.99.0"
)

// installable lists the modules that users' builds download.
var installable = []string{
	root, root + "/runtime/publish/kafka", root + "/runtime/publish/nats",
	root + "/runtime/publish/rabbitmq", root + "/runtime/publish/sqs",
	root + "/runtime/publish/pubsub", root + "/runtime/publish/redis",
	root + "/runtime/outboxtest/postgrestest", root + "/internal/testenv",
	root + "/runtime/observe/otel", root + "/runtime/observe/prometheus",
	root + "/runtime/outboxtest/mysqltest", root + "/runtime/registry",
	root + "/runtime/idempotency/grpc", root + "/runtime/idempotency/connect",
	root + "/runtime/idempotency/gin", root + "/runtime/idempotency/echo",
	root + "/runtime/idempotency/connectv2", root + "/runtime/idempotency/echov5",
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs commands in a directory, with additional environment variables.
type shell struct {
	dir string
	env []string
}

func (s shell) command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = s.dir
	// Tests run side by side, so no program may listen on a default port.
	cmd.Env = append(cmd.Environ(),
		"OUTBOXGEN_LISTEN=127.0.0.1:0", "OUTBOXGEN_API_LISTEN=127.0.0.1:0")
	cmd.Env = append(cmd.Env, s.env...)
	return cmd
}

// run returns a command's standard output, and fails the test if the command fails.
func (s shell) run(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := s.command(t, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// release returns a copy of the repository in which the release script has run.
func release(t *testing.T) shell {
	repo := untagged(t)
	repo.setVersion(t, version)
	repo.run(t, "sh", "scripts/release.sh")
	return repo
}

// setVersion commits a new value of the constant that the release script reads.
func (s shell) setVersion(t *testing.T, version string) {
	const file = "cmd/outboxgen/version.go"
	s.write(t, file, regexp.MustCompile(`const Version = .*`).ReplaceAllString(s.read(t, file),
		`const Version = "`+strings.TrimPrefix(version, "v")+`"`))
	s.run(t, "git", "commit", "--all", "--allow-empty", "--message", "Set the version")
}

// untagged copies the working tree to the main branch of a new git repository.
func untagged(t *testing.T) shell {
	top, err := filepath.Abs("../../../..")
	check(t, err)
	dir := lastingDir(t)
	repo := shell{dir, []string{
		"GIT_DIR=" + dir + "/.git", "GIT_INDEX_FILE=" + dir + "/.git/index",
		"GIT_CONFIG_GLOBAL=" + os.DevNull,
		// With fixed dates, the same files get the same version, so the build cache applies.
		"GIT_AUTHOR_DATE=2027-01-01T00:00:00Z", "GIT_COMMITTER_DATE=2027-01-01T00:00:00Z",
	}}
	repo.run(t, "git", "init", "--initial-branch", "main")
	repo.run(t, "git", "config", "user.name", "test")
	repo.run(t, "git", "config", "user.email", "test@example.com")
	repo.run(t, "git", "config", "maintenance.auto", "false")
	repo.run(t, "git", "--work-tree", top, "add", "--all")
	repo.run(t, "git", "commit", "--message", "Copy the working tree")
	repo.run(t, "git", "checkout", ".")
	repo.run(t, "sh", "scripts/siblings.sh")
	return repo
}

// route is the environment in which the go command finds a release.
type route struct {
	cache string // GOMODCACHE
	env   []string
}

// fromGit fetches our modules from a local git URL.
func fromGit(t *testing.T, repo shell) route {
	r := fromProxy(t, lastingDir(t))
	r.env = append(r.env, "GONOPROXY="+owner, "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://"+repo.dir+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+root)
	return r
}

// fromZips fetches our modules as zips, which the go command packs as it does for a public proxy.
func fromZips(t *testing.T, git route) route {
	packer := git.newModule(t, t.TempDir())
	for _, module := range installable {
		packer.run(t, "go", "mod", "download", module+"@"+version)
	}
	return fromProxy(t, filepath.Join(git.cache, "cache/download"))
}

// fromProxy serves our modules from dir, and others from the machine's module cache or proxy.
// The server runs until the last test has ended.
func fromProxy(t *testing.T, dir string) route {
	shared := shell{}.run(t, "go", "env", "GOMODCACHE")
	upstream := strings.FieldsFunc(shell{}.run(t, "go", "env", "GOPROXY"),
		func(r rune) bool { return r == ',' || r == '|' })[0]
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Path
		cached := filepath.Join(shared, "cache/download", name)
		_, err := os.Stat(cached)
		switch {
		case strings.HasPrefix(name, "/"+owner), strings.HasPrefix(name, "/github.com/@"):
			http.ServeFile(w, r, filepath.Join(dir, name))
		case err == nil || !strings.HasPrefix(upstream, "http"):
			http.ServeFile(w, r, cached)
		default:
			http.Redirect(w, r, strings.TrimSuffix(upstream, "/")+name, http.StatusFound)
		}
	}))
	cache := privateCache(t, shared)
	return route{cache, []string{
		"GOMODCACHE=" + cache, "GOPROXY=" + proxy.URL, "GONOPROXY=none", "GONOSUMDB=" + owner,
		"GOWORK=off", "GIT_ALLOW_PROTOCOL=file",
	}}
}

// privateCache returns a module cache that links to the shared one for third-party modules. The
// test's versions of our own modules never reach the shared cache.
func privateCache(t *testing.T, shared string) string {
	cache := lastingDir(t)
	for _, dir := range []string{"cache/download/github.com", "cache/download", "github.com", "."} {
		check(t, os.MkdirAll(filepath.Join(cache, dir), 0o700))
		entries, err := os.ReadDir(filepath.Join(shared, dir))
		check(t, err)
		for _, e := range entries {
			if !slices.Contains([]string{"cache", "github.com", "outboxgen"}, e.Name()) {
				name := filepath.Join(dir, e.Name())
				check(t, os.Symlink(filepath.Join(shared, name), filepath.Join(cache, name)))
			}
		}
	}
	return cache
}

// module is a user's module.
type module struct {
	shell
	cache string
	// fromCheckout makes builds use the checkout, which is already compiled.
	fromCheckout bool
}

func (r route) newModule(t *testing.T, dir string) module {
	check(t, os.MkdirAll(dir, 0o700))
	m := module{shell: shell{dir, r.env}, cache: r.cache}
	m.run(t, "go", "mod", "init", "shop.example/"+filepath.Base(dir))
	return m
}

func (s shell) write(t *testing.T, name, text string) {
	name = filepath.Join(s.dir, name)
	check(t, os.MkdirAll(filepath.Dir(name), 0o700))
	check(t, os.WriteFile(name, []byte(text), 0o600))
}
