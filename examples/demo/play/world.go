package play

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

const compiler = "github.com/outboxgen/outboxgen/cmd/outboxgen"

// world is the servers and processes of the demo.
type world struct {
	*stage
	ctx      context.Context // ends with the demo
	end      context.CancelFunc
	cleanups []func() error

	shop *Shop
	db   *sql.DB

	catalogue chan error // has the result of checkCatalogue, once

	broker       Server
	brokerIsDown bool

	relay, inventory *process
	processes        []*process

	now state // at the last step
}

// open starts everything. The world must be closed even if open returns an error.
func open(ctx context.Context, s *stage, engine Engine, broker Broker) (*world, error) {
	w := &world{stage: s}
	w.ctx, w.end = context.WithCancel(ctx)
	s.printf("%soutboxgen: what gets lost without an outbox, and does not with one%s\n", s.bold,
		s.normal)
	dir, err := tempdir.New("outboxgen-demo-")
	if err != nil {
		return w, err
	}
	w.later(dir.Remove)
	if w.shop, err = engine.Open(w.ctx, dir.Join()); err != nil {
		return w, err
	}
	w.later(w.shop.Close)
	// This builds the compiler, so run it while the acts are waiting.
	w.catalogue = make(chan error, 1)
	go func() {
		defer close(w.catalogue)
		w.catalogue <- w.checkCatalogue(dir.Join())
	}()
	w.later(func() error { // endProcesses has ended the command by then
		for range w.catalogue {
		}
		return nil
	})
	w.say("database    %s", w.shop.Database)
	if w.broker, err = broker.Start(ctx); err != nil {
		return w, err
	}
	w.later(w.broker.Close)
	w.say("broker      %s", w.broker.Name())
	return w, w.stock(ctx)
}

// close stops everything that open started, in reverse order.
func (w *world) close() error {
	w.endProcesses()
	var errs []error
	for _, cleanup := range slices.Backward(w.cleanups) {
		errs = append(errs, cleanup())
	}
	return errors.Join(errs...)
}

func (w *world) later(cleanup func() error) { w.cleanups = append(w.cleanups, cleanup) }

// checkCatalogue checks that the demo's generated code matches the catalogue. The go command keeps
// its temporary files in temp.
func (w *world) checkCatalogue(temp string) error {
	dir, err := runGo(w.ctx, temp, "list", "-f", "{{.Dir}}", w.shop.Package)
	if err != nil {
		return err
	}
	// To avoid building sqlc, compare its files with the hashes in the lock.
	_, err = runGo(w.ctx, temp, "run", compiler, "check", "--sqlc", "none",
		filepath.Join(strings.TrimSpace(dir), "outbox.yaml"))
	return err
}

// runGo runs the go command, and kills it and its children when ctx is done. Its temporary files go
// in temp, since an interrupted command can leave them behind.
func runGo(ctx context.Context, temp string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), "GOTMPDIR="+temp)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s%s", strings.Join(args, " "), err, out, stderr.String())
	}
	return string(out), nil
}

// stock connects the demo to the database, and puts mugs in stock.
func (w *world) stock(ctx context.Context) (err error) {
	if w.db, err = sql.Open(w.shop.Driver, w.shop.URL); err != nil {
		return err
	}
	w.later(w.db.Close)
	w.now = state{Mugs: allMugs}
	_, err = w.db.ExecContext(ctx,
		bind(w.shop.Driver, "INSERT INTO stock (sku, available) VALUES ('mug', $1)"), allMugs)
	return err
}

func (w *world) startRelay() (err error) {
	w.relay, err = w.startRole(relayRole)
	return err
}

func (w *world) startInventory() (err error) {
	w.inventory, err = w.startRole(inventoryRole)
	return err
}

func (w *world) startRole(role string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return w.start(role, []string{self, role})
}
