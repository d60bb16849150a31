// Package rabbitmqenv runs RabbitMQ on loopback for tests and benchmarks.
package rabbitmqenv

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// Build selects an installation of RabbitMQ.
type Build string

const (
	// System is the rabbitmq-server package: 3.10 on Debian 12.
	System Build = "system"
	// Testdeps is version 4, from scripts/testdeps.sh rabbitmq.
	Testdeps Build = "testdeps"
)

// Default returns the build that OUTBOXGEN_TEST_RABBITMQ names, or else the newer one.
func Default() Build { return cmp.Or(Build(os.Getenv("OUTBOXGEN_TEST_RABBITMQ")), Testdeps) }

const (
	// User and Password are the administrator's credentials.
	User, Password = "tester", "not-a-secret"
	// MaxMessageBytes is the server's max_message_size.
	MaxMessageBytes = 1 << 20
)

// ErrUnavailable reports that a build is not installed.
var ErrUnavailable = errors.New("RabbitMQ is not installed; install the rabbitmq-server package " +
	"and run scripts/testdeps.sh rabbitmq")

// Server is one node with the management plugin.
type Server struct {
	scripts, erlang string // directories
	dir             *tempdir.Dir
	ports           struct{ amqp, http, epmd, dist int }
	stopEPMD, kill  func()
}

// New starts a server for one test. If the build is missing, the test is skipped, or fails in CI.
func New(t testing.TB, build Build) *Server {
	t.Helper()
	s, err := Start(t.Context(), build)
	if errors.Is(err, ErrUnavailable) && os.Getenv("CI") == "" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Start starts an empty server. The caller closes it.
func Start(ctx context.Context, build Build) (*Server, error) {
	s := &Server{
		scripts: "/usr/lib/rabbitmq/bin", erlang: "/usr/bin", stopEPMD: func() {}, kill: func() {},
	}
	root, err := process.RepositoryRoot()
	if err != nil {
		return nil, err
	}
	if home := filepath.Join(root, ".testdeps", "rabbitmq"); build == Testdeps {
		s.scripts, s.erlang = filepath.Join(home, "lib/rabbitmq/sbin"), filepath.Join(home, "bin")
	}
	if _, err := os.Stat(filepath.Join(s.scripts, "rabbitmq-server")); err != nil {
		return nil, ErrUnavailable
	}
	if s.dir, err = tempdir.New("outboxgen-rabbitmq-"); err != nil {
		return nil, err
	}
	if err = s.prepare(); err == nil {
		err = s.Restart(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

const configuration = `listeners.tcp.1 = 127.0.0.1:%d
management.tcp.ip = 127.0.0.1
management.tcp.port = %d
default_user = %s
default_pass = %s
max_message_size = %d
`

// prepare writes the configuration and starts a private port mapper.
func (s *Server) prepare() (err error) {
	for _, port := range []*int{&s.ports.amqp, &s.ports.http, &s.ports.epmd, &s.ports.dist} {
		if *port, err = process.FreePort(); err != nil {
			return err
		}
	}
	for name, text := range map[string]string{
		"rabbitmq.conf": fmt.Sprintf(configuration,
			s.ports.amqp, s.ports.http, User, Password, MaxMessageBytes),
		"plugins":        "[rabbitmq_management].",
		".erlang.cookie": rand.Text(),
	} {
		if err := os.WriteFile(s.dir.Join(name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	s.stopEPMD, _, err = s.spawn(filepath.Join(s.erlang, "epmd"),
		"-address", "127.0.0.1", "-port", strconv.Itoa(s.ports.epmd))
	return err
}

func (s *Server) environment() []string {
	return []string{
		"PATH=" + s.erlang + ":/usr/bin:/bin", "HOME=" + s.dir.Join(), "LANG=C.UTF-8",
		"ERL_EPMD_ADDRESS=127.0.0.1", fmt.Sprint("ERL_EPMD_PORT=", s.ports.epmd),
		"ERL_FLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1} " +
			"+sbwt none +sbwtdcpu none +sbwtdio none",
		fmt.Sprint("RABBITMQ_DIST_PORT=", s.ports.dist), "RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_CONFIG_FILE=" + s.dir.Join("rabbitmq.conf"),
		"RABBITMQ_CONF_ENV_FILE=" + s.dir.Join("absent"),
		"RABBITMQ_ADVANCED_CONFIG_FILE=" + s.dir.Join("absent.config"),
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + s.dir.Join("plugins"),
		"RABBITMQ_MNESIA_BASE=" + s.dir.Join("data"),
		"RABBITMQ_LOG_BASE=" + s.dir.Join(), "RABBITMQ_LOGS=-",
		"RABBITMQ_SCHEDULER_BIND_TYPE=u",
		"RUNNING_UNDER_SYSTEMD=true", // the script execs the VM, so that a kill reaches it
	}
}

func (s *Server) spawn(name string, args ...string) (func(), <-chan struct{}, error) {
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Dir = s.environment(), s.dir.Join()
	exited, err := process.Start(cmd, s.dir.Join("log"), os.Kill)
	if err != nil {
		return func() {}, nil, err
	}
	return func() { _ = cmd.Process.Kill(); <-exited }, exited, nil
}

// Kill kills the server and keeps its data.
func (s *Server) Kill() { s.kill() }

// Restart starts a killed server and waits until it accepts connections.
func (s *Server) Restart(ctx context.Context) (err error) {
	var exited <-chan struct{}
	if s.kill, exited, err = s.spawn(filepath.Join(s.scripts, "rabbitmq-server")); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); ; {
		select {
		case <-exited:
			return fmt.Errorf("RabbitMQ exited:\n%s", process.LogTail(s.dir.Join("log")))
		case <-ctx.Done():
			return fmt.Errorf("RabbitMQ did not start:\n%s", process.LogTail(s.dir.Join("log")))
		case <-tick:
		}
		if listens(s.ports.amqp) && listens(s.ports.http) {
			return nil
		}
	}
}

func listens(port int) bool {
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && conn.Close() == nil
}

// Close kills the server and deletes its data.
func (s *Server) Close() error {
	s.kill()
	s.stopEPMD()
	return s.dir.Remove()
}
