package operate

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func (c Config) log() *slog.Logger {
	return cmp.Or(c.Service.Logger, c.Service.Relay.Logger, slog.Default())
}

func parseRun(c *call) error {
	chosen := c.Service.Listen != "" || os.Getenv("OUTBOXGEN_LISTEN") != ""
	c.Service.Listen = cmp.Or(c.Service.Listen, "127.0.0.1:9464")
	c.defineSelection()
	err := c.parseOptions()
	c.flags.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "listen" })
	if c.args.once && !chosen { // overlapping runs would compete for the port
		c.Service.Listen = "off"
	}
	if roles := c.args.positional; len(roles) > 0 {
		c.Service.Roles = roles
	}
	return err
}

// parseRole selects the role that has the command's name.
func parseRole(c *call) error {
	c.Service.Listen = cmp.Or(c.Service.Listen, "off")
	c.Service.Roles = []string{c.command.name}
	err := c.parseOptions()
	if names := c.args.positional; len(names) > 0 {
		c.Service.Consumers, c.Service.Queues = names, names
	}
	return err
}

// defaultTimeLimit leaves time to drain within the ten minutes that Cloud Run allows a job.
const defaultTimeLimit = 5 * time.Minute

// errLogged ends a command whose failure is already in the log.
var errLogged = errors.New("the command failed")

func runService(ctx context.Context, c *call) error {
	run := service.Run
	if c.args.once {
		limited, cancel := context.WithCancel(ctx) // a deadline would pass for a handler's timeout
		defer cancel()
		defer time.AfterFunc(cmp.Or(c.args.timeLimit, defaultTimeLimit), cancel).Stop()
		ctx, run = limited, service.RunOnce
	}
	err := run(ctx, c.serviceConfig())
	if errors.Is(err, service.ErrWorkRemains) {
		c.log().WarnContext(ctx, "stopped", "reason", err)
		return errProblems
	}
	if err != nil && c.args.logFormat != "" {
		c.log().ErrorContext(ctx, "stopped", "error", err)
		return errLogged
	}
	return err
}

func migrateFlags(c *call) {
	c.flags.DurationVar(&c.args.lockTimeout, "lock-timeout", 0,
		"fail if a PostgreSQL migration waits longer than this `duration` for a lock")
}

func runMigrate(ctx context.Context, c *call) error {
	if c.Migrate == nil {
		return errors.New("migrate: this program has no migrations; apply them with your " +
			"migration tool, or set operate.Config.Migrate")
	}
	if err := c.checkServer(ctx); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	done := "All migrations are applied."
	if check := c.Service.CheckMigrations; check != nil {
		if done = "Applied the pending migrations."; check(ctx) == nil {
			done = "No migrations were pending."
		}
	}
	e := env.From(ctx)
	e.LockTimeout = c.args.lockTimeout
	if err := c.Migrate(env.With(ctx, e)); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	if err := protect(ctx, c.Store); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	return c.printDone(done + " The database is up to date.")
}

// protect takes new tables away from the roles of a public API. It ignores a store that does not
// answer, because Migrate may have a connection of its own, and the service repeats the work.
func protect(ctx context.Context, store *parts.Store) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := pgcatalog.Protect(ctx, store.Postgres); errors.Is(err, eventstore.ErrUnusable) {
		return err
	}
	return nil
}

// checkServer refuses an unsupported server. Migrate may have a connection of its own, so a store
// that does not answer only delays it briefly.
func (c *call) checkServer(ctx context.Context) error {
	if c.Service.Store == nil { // one of several was checked when it was opened
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return eventstore.CheckServer(ctx, c.Store)
}

// runSetup prepares the broker ahead of a deploy, possibly with an administrator's credentials.
func runSetup(ctx context.Context, c *call) error {
	s := c.serviceConfig()
	if s.Transport == nil {
		return errors.New("setup: this program has no broker; set service.Config.Transport")
	}
	defer func() { _ = s.Transport.Close() }() // nothing was published
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	topology := s.Topology()
	topology.Upgrade = true
	if err := s.Transport.Ensure(ctx, topology); err != nil {
		return fmt.Errorf("setup: %w", err)
	}
	return c.printDone("The broker is set up. Run verify to check it.")
}

func (c *call) printDone(message string) error {
	c.say(map[string]bool{"ok": true}, "%s\n", message)
	return nil
}
