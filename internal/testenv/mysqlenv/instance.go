package mysqlenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// An instance is a server that runs as a child of this process.
type instance struct {
	installation
	cfg  Config
	dir  *tempdir.Dir
	port int

	process  *os.Process // nil while stopped
	exited   <-chan struct{}
	watchdog *process.Watchdog
}

// createAdmin runs at every start.
const createAdmin = `SET sql_log_bin = 0;
CREATE USER IF NOT EXISTS admin IDENTIFIED BY '%s';
GRANT ALL ON *.* TO admin WITH GRANT OPTION;
`

// cleanUp kills the server $2, if there is one, and removes its directory $1.
const cleanUp = `[ -z "$2" ] || { kill -KILL "$2"; sleep 0.2; }; rm -rf -- "$1"`

// StartPrivate starts an instance of the programs on this machine. Only such a server supports
// Kill, Shutdown, Restart and StartReplica, which must not run concurrently with each other.
func StartPrivate(ctx context.Context, cfg Config) (*Server, error) {
	cfg.Flavour = cmp.Or(cfg.Flavour, Default())
	in, err := cfg.Flavour.find()
	if err != nil {
		return nil, err
	}
	template, err := in.template(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := tempdir.NewIn(cmp.Or(cfg.Dir, os.TempDir()), "outboxgen-mysql-")
	if err != nil {
		return nil, err
	}
	i := &instance{installation: in, cfg: cfg, dir: dir}
	s := &Server{
		Flavour: cfg.Flavour, admin: newAdmin("admin"), instance: i, isDurable: cfg.Durable,
	}
	s.release = sync.OnceValue(func() error {
		return errors.Join(i.stop(os.Kill), dir.Remove(), i.watchdog.Release())
	})
	err = errors.Join(os.CopyFS(dir.Join("data"), os.DirFS(template)),
		os.WriteFile(dir.Join("init.sql"), fmt.Appendf(nil, createAdmin, s.admin.Passwd), 0o600))
	if err == nil {
		err = s.startOnFreePort(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.release())
	}
	return s, nil
}

func (s *Server) startOnFreePort(ctx context.Context) (err error) {
	i := s.instance
	for range 5 {
		if i.port, err = process.FreePort(); err != nil {
			return err
		}
		s.admin.Addr = "127.0.0.1:" + strconv.Itoa(i.port)
		err = i.start(ctx, func(ctx context.Context) error {
			return s.connect(ctx, "private instance of "+i.program)
		})
		if err == nil || !strings.Contains(err.Error(), "Address already in use") {
			break
		}
	}
	return err
}

// start starts the server and waits until ready succeeds.
func (i *instance) start(ctx context.Context, ready func(context.Context) error) (err error) {
	cmd := exec.Command(i.program, slices.Concat(i.flags(i.dir), []string{
		"--bind-address=127.0.0.1", "--port=" + strconv.Itoa(i.port), "--pid-file=pid",
		"--socket=socket", // an absolute path could be too long
		"--init-file=" + i.dir.Join("init.sql"), "--secure-file-priv=" + i.dir.Join(),
	}, i.cfg.flags())...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "TZ=UTC")
	log := i.dir.Join("log")
	if i.exited, err = process.Start(cmd, log, os.Kill); err != nil {
		return err
	}
	i.process = cmd.Process
	if err := i.watch(strconv.Itoa(i.process.Pid)); err != nil {
		return err
	}
	if err := await(ctx, i.exited, ready); err != nil {
		return errors.Join(fmt.Errorf("mysqlenv: %s: %w\n%s", i.program, err, process.LogTail(log)),
			i.stop(os.Kill))
	}
	return nil
}

func (i *instance) watch(pid string) (err error) {
	if err = i.watchdog.Release(); err == nil {
		i.watchdog, err = process.StartWatchdog(cleanUp, i.dir.Join(), pid)
	}
	return err
}

func (i *instance) stop(signal os.Signal) error {
	if i == nil {
		return errNotPrivate
	}
	if i.process == nil {
		return nil
	}
	_ = i.process.Signal(signal) // fails only if it has already exited
	<-i.exited
	i.process = nil
	return i.watch("") // the process ID may be reused
}

var errNotPrivate = errors.New("mysqlenv: the server is not a private instance")

// Kill kills the server and keeps its files.
func (s *Server) Kill() error { return s.instance.stop(os.Kill) }

// Shutdown stops the server cleanly and keeps its files.
func (s *Server) Shutdown() error { return s.instance.stop(syscall.SIGTERM) }

// Restart shuts the server down if it is running, and starts it at the same address.
func (s *Server) Restart(ctx context.Context) error {
	if err := s.Shutdown(); err != nil {
		return err
	}
	return s.instance.start(ctx, s.Admin.PingContext)
}
