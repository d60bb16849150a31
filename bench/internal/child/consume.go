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
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

const (
	// Stream is the stream that consumer processes read.
	Stream = "SHOP"
	// EffectsTable creates the table in which consumer processes record each applied event.
	EffectsTable = `CREATE TABLE effects (
		applied bigserial, key uuid, number bigint, pid int, delay interval)`
)

// StartConsumer starts a replica of an ordered NATS consumer and waits until it is ready. Stop
// shuts the process down gracefully and waits for it to exit.
func StartConsumer(ctx context.Context, database, broker string) (stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(job{URL: database, NATS: broker})
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Env, cmd.Stderr = append(os.Environ(), variable+"="+string(text)), os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() error { return errors.Join(in.Close(), cmd.Wait()) }
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("bench: start a consumer: %w", errors.Join(err, stop()))
	}
	return stop, nil
}

// consume applies events until ctx is done. Like operate.Main, it leaves the connection open.
func (j job) consume(ctx context.Context) error {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	pool, err := pgxpool.New(ctx, j.URL)
	if err != nil {
		return err
	}
	defer pool.Close()
	nc, err := nats.Connect(j.NATS)
	if err != nil {
		return err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	stock := events.NewStock(events.NewStore(pool), effects{})
	s, err := outboxnats.NewOrderedSubscriber(ctx, js, stock, outboxnats.OrderedConfig{
		Stream: Stream, Consumer: jetstream.ConsumerConfig{Durable: "stock"}, Partitions: 4,
	})
	if err != nil {
		return err
	}
	fmt.Println("ready")
	return s.Run(ctx)
}

type effects struct{}

func (effects) HandleOrderPlacedV1(
	ctx context.Context, tx events.StockTx, e events.OrderPlacedV1,
) error {
	_, err := tx.Exec(ctx, `INSERT INTO effects (key, number, pid, delay)
		VALUES ($1, $2, $3, clock_timestamp() - $4::timestamptz)`,
		e.OrderID, e.Total.Amount, os.Getpid(), e.PlacedAt)
	return err
}
