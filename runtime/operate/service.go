package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/runtime/health"
	"github.com/outboxgen/outboxgen/runtime/internal/refusal"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// serviceCall is a call of run, or of a command that runs one role.
type serviceCall struct {
	*call
	logFormat, logLevel string
}

func newService(c *call) *serviceCall {
	c.Health = cmp.Or(c.Health, new(health.Monitor))
	return &serviceCall{call: c}
}

func (c Config) log() *slog.Logger {
	return cmp.Or(c.Service.Logger, c.Relay.Logger, slog.Default())
}

func runAll(ctx context.Context, c *call) error {
	s := newService(c)
	s.Service.Listen = cmp.Or(s.Service.Listen, "127.0.0.1:9464")
	s.defineSelection()
	args, err := s.parseOptions()
	if err != nil {
		return err
	}
	if len(args) > 0 {
		s.Service.Roles = args
	}
	return s.run(ctx)
}

// runRole runs the role that has the command's name.
func runRole(ctx context.Context, c *call) error {
	s := newService(c)
	s.Service.Listen = cmp.Or(s.Service.Listen, "off")
	args, err := s.parseOptions()
	switch {
	case err != nil:
		return err
	case c.command.args == "" && len(args) > 0:
		return fmt.Errorf("%s: unexpected argument %q", c.command.name, args[0])
	case len(args) > 0:
		s.Service.Consumers, s.Service.Queues = args, args
	}
	s.Service.Roles = []string{c.command.name}
	return s.run(ctx)
}

// errLogged ends a command whose failure is already in the log.
var errLogged = errors.New("the command failed")

func (s *serviceCall) run(ctx context.Context) error {
	for _, warning := range s.unwired() {
		s.log().WarnContext(ctx, warning)
	}
	err := service.Run(ctx, s.serviceConfig())
	if err != nil && s.logFormat != "" {
		s.log().ErrorContext(ctx, "stopped", "error", err)
		return errLogged
	}
	return err
}

func runMigrate(ctx context.Context, c *call) error {
	if err := c.parseAlone(); err != nil {
		return err
	}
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
	if err := c.Migrate(ctx); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	return c.printDone(done + " The database is up to date.")
}

// checkServer refuses an unsupported server. Migrate may have a connection of its own, so a store
// that does not answer only delays it briefly.
func (c *call) checkServer(ctx context.Context) error {
	if c.Store == nil || c.member != nil { // one of several was checked when it was opened
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return refusal.CheckServer(ctx, c.Store)
}

// runSetup prepares the broker ahead of a deploy, possibly with an administrator's credentials.
func runSetup(ctx context.Context, c *call) error {
	if err := c.parseAlone(); err != nil {
		return err
	}
	s := c.serviceConfig()
	if s.Transport == nil || !c.isBound() && c.Setup == nil {
		return errors.New("setup: this program has no broker; set service.Config.Transport")
	}
	defer func() { _ = s.Transport.Close() }() // nothing was published
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.Transport.Ensure(ctx, s.Topology()); err != nil {
		return fmt.Errorf("setup: %w", err)
	}
	return c.printDone("The broker is set up. Run verify to check it.")
}

func (c *call) printDone(message string) error {
	if c.json {
		return c.printJSON(map[string]bool{"ok": true})
	}
	fmt.Fprintln(c.Stdout, message)
	return nil
}
