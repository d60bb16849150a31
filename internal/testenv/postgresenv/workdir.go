package postgresenv

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// A workDir has all files of one private instance.
type workDir struct {
	*tempdir.Dir
	watchdog *process.Watchdog // nil until the server runs
}

// newWorkDir creates a directory that belongs to the server's user, with an empty data directory.
// An empty parent stands for the system's directory for temporary files.
func newWorkDir(parent string, owner *account) (*workDir, error) {
	temp, err := tempdir.NewIn(cmp.Or(parent, os.TempDir()), "outboxgen-pg-")
	if err != nil {
		return nil, err
	}
	d := &workDir{Dir: temp}
	err = os.Mkdir(d.data(), 0o700)
	for _, path := range []string{d.Join(), d.data()} {
		if err == nil {
			err = owner.own(path)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("prepare %s: %w", d.Join(), err), d.remove())
	}
	return d, nil
}

func (d *workDir) data() string { return d.Join("data") }

// logTail returns the end of what postgres has logged.
func (d *workDir) logTail() string { return process.LogTail(d.Join("log")) }

// watch makes sure that the server and the directory do not outlive this process.
func (d *workDir) watch(pid int) (err error) {
	if err = d.watchdog.Release(); err == nil {
		d.watchdog, err = process.StartWatchdog(serverWatchdog, strconv.Itoa(pid), d.Join())
	}
	return err
}

// remove deletes the directory and ends the watchdog.
func (d *workDir) remove() error {
	err := errors.Join(d.Remove(), d.watchdog.Release())
	d.watchdog = nil
	return err
}
