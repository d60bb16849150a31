package child

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// idleConns is the size of an idle service's pool on PostgreSQL.
const idleConns = 12

// notIdle names the handlers that an idle service leaves to another program.
var notIdle = []string{"Billing", "Mail", "API"}

// Idle is a service with a relay, a consumer and a queue, none of which has work.
type Idle struct {
	// Set one of these, to a database that has the tables of the fixture "payments".
	PostgreSQL, MySQL, SQLite string
	// Refuses makes the consumer on PostgreSQL refuse every event for good, and silences the log.
	Refuses bool
}

// refuser is the consumer of an Idle that refuses.
type refuser struct{}

func (refuser) HandleChargeCreatedV1(
	context.Context, postgres.CapturerTx, postgres.ChargeCreatedV1,
) error {
	return outbox.Permanent(errors.New("no such account"))
}

// Start runs the service in a separate process, and waits until the service has been set up. Stop
// ends the process, and returns an error if the service has failed.
func (i Idle) Start(ctx context.Context) (pid int, stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, nil, err
	}
	return i.StartIn(ctx, self)
}

// StartIn is like Start, but runs another program that calls Main.
func (i Idle) StartIn(ctx context.Context, program string) (pid int, stop func() error, err error) {
	text, err := json.Marshal(job{Idle: &i})
	if err != nil {
		return 0, nil, err
	}
	cmd := exec.CommandContext(ctx, program)
	cmd.Env, cmd.Stderr = append(os.Environ(), variable+"="+string(text)), os.Stderr
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return 0, nil, err
	}
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	stop = func() error { return errors.Join(stdin.Close(), cmd.Wait()) }
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		return 0, nil, fmt.Errorf("bench: start an idle service: %w", errors.Join(err, stop()))
	}
	return cmd.Process.Pid, stop, nil
}

func (i Idle) run(ctx context.Context) error {
	c, err := i.open(ctx)
	if err != nil {
		return err
	}
	c.Transport = outboxlocal.NewTransport(outboxlocal.TransportConfig{})
	c.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	if i.Refuses {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	s, err := service.New(c)
	if err != nil {
		return err
	}
	fmt.Println("ready")
	return s.Run(ctx)
}

// open returns the store and its handlers. The pool stays open until the process exits.
func (i Idle) open(ctx context.Context) (service.Config, error) {
	switch {
	case i.SQLite != "":
		db, err := lab.OpenFile(i.SQLite)
		if err != nil {
			return service.Config{}, err
		}
		var unused struct {
			sqlite.CapturerConsumer
			sqlite.ChoresWorker
		}
		store := sqlite.NewStore(db)
		handlers := sqlite.Handlers{Capturer: unused, Chores: unused, Elsewhere: notIdle}
		return service.Config{Store: store, Handlers: handlers.Bind(store)}, nil
	case i.MySQL != "":
		db, err := lab.OpenMySQL(i.MySQL)
		if err != nil {
			return service.Config{}, err
		}
		var unused struct {
			mysql.CapturerConsumer
			mysql.ChoresWorker
		}
		store := mysql.NewStore(db)
		handlers := mysql.Handlers{Capturer: unused, Chores: unused, Elsewhere: notIdle}
		return service.Config{Store: store, Handlers: handlers.Bind(store)}, nil
	}
	config, err := pgxpool.ParseConfig(i.PostgreSQL)
	if err != nil {
		return service.Config{}, err
	}
	config.MaxConns = idleConns
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return service.Config{}, err
	}
	var unused struct {
		postgres.CapturerConsumer
		postgres.ChoresWorker
	}
	store := postgres.NewStore(pool)
	handlers := postgres.Handlers{Capturer: unused, Chores: unused, Elsewhere: notIdle}
	bound := handlers.Bind(store)
	if i.Refuses { // the fixture's catalogue would let the keys continue
		holder := postgres.NewCapturer(store, refuser{})
		config := holder.Config()
		config.OnFailure = inbox.PolicyHold
		bound.Consumer("capturer").Inbox = holder.Configure(config)
	}

	// The parent lists the server's processes once, so none may start later.
	err = (&lab.Database{Pool: pool}).Warm(ctx)
	return service.Config{Store: store, Handlers: bound}, err
}
