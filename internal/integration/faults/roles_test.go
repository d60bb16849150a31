//go:build unix && servers

package faults_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// The environment variables by which the test's own binary runs in another role.
const (
	envRole     = "FAULTS_ROLE"
	envApp      = "FAULTS_APPLICATION"
	envDatabase = "FAULTS_DATABASE"
	envBroker   = "FAULTS_BROKER"
	envLedger   = "FAULTS_LEDGER"
	envPause    = "FAULTS_PAUSE" // of producers between transactions, at most
)

var roles = map[string]func(ctx context.Context, app application, l ledger) error{
	"relay": relay, "consumer": consume, "producer": produce,
}

func TestMain(m *testing.M) {
	if play, ok := roles[os.Getenv(envRole)]; ok {
		if err := child(play); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// child plays a role until its standard input ends, as it does with the test.
func child(play func(context.Context, application, ledger) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	address, err := service.Secret(envDatabase)
	if err != nil {
		return err
	}
	app, err := applications[os.Getenv(envApp)](ctx, address)
	if err != nil {
		return err
	}
	defer app.close()
	err = play(ctx, app, ledger(os.Getenv(envLedger)))
	if err != nil && ctx.Err() != nil {
		// It was asked to end while its database or broker was in trouble, and says what is undone.
		fmt.Fprintln(os.Stderr, err)
		return nil
	}
	return err
}

// client is how a process uses a broker.
type client interface {
	publisher() (outbox.BatchPublisher, error)
	// subscriber returns nil if ctx has ended.
	subscriber(ctx context.Context, h inbox.Handler, c subscribe.Config) (runner, error)
	Close()
}

type runner interface {
	Run(ctx context.Context) error
}

// dialers connect to further brokers, by URL scheme.
var dialers = map[string]func(url string) (client, error){}

// dial returns a client of the process's broker, which may be down.
func dial() (client, error) {
	url := os.Getenv(envBroker)
	if scheme, _, _ := strings.Cut(url, "://"); dialers[scheme] != nil {
		return dialers[scheme](url)
	}
	if addresses, ok := strings.CutPrefix(url, kafkaScheme); ok {
		return kafkaClient(addresses), nil
	}
	return connectNATS(url)
}

const lease = 3 * time.Second

func relay(ctx context.Context, app application, _ ledger) error {
	c, err := dial()
	if err != nil {
		return err
	}
	defer c.Close()
	publisher, err := c.publisher()
	if err != nil {
		return err
	}
	r, err := outbox.NewRelay(app.store, refusing{publisher}, outbox.Config{
		Lease: lease, PublishTimeout: lease / 3, PollInterval: 100 * time.Millisecond,
		MinRetryDelay: 10 * time.Millisecond, MaxRetryDelay: 200 * time.Millisecond,
		MaxAttempts: 100, // on a busy machine, publishes time out, which costs attempts
	})
	if err != nil {
		return err
	}
	return r.Run(ctx)
}

// refusal is the entity whose events the broker refuses for good.
const refusal = "refused"

var errRefused = outbox.Permanent(errors.New("the broker takes no such event"))

// refusing is a publisher to a broker that refuses some events for good.
type refusing struct{ outbox.BatchPublisher }

func refused(m *outbox.Message) bool {
	return m.Key == "" && bytes.Contains(m.Payload, []byte(`"`+refusal+`"`))
}

func (p refusing) Publish(ctx context.Context, m *outbox.Message) error {
	if refused(m) {
		return errRefused
	}
	return p.BatchPublisher.Publish(ctx, m)
}

func (p refusing) PublishBatch(ctx context.Context, batch []*outbox.Message) []error {
	errs := make([]error, len(batch))
	var rest []*outbox.Message
	var places []int
	for i, m := range batch {
		if refused(m) {
			errs[i] = errRefused
		} else {
			rest, places = append(rest, m), append(places, i)
		}
	}
	if len(rest) > 0 {
		for i, err := range p.BatchPublisher.PublishBatch(ctx, rest) {
			errs[places[i]] = err
		}
	}
	return errs
}

func consume(ctx context.Context, app application, l ledger) error {
	c, err := dial()
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.subscriber(ctx, noting{app.witness, l}, subscribe.Config{
		MinRetryDelay: 20 * time.Millisecond, MaxRetryDelay: 500 * time.Millisecond,
		Concurrency: 3 * batched.Batch,
	})
	if err != nil || s == nil {
		return err
	}
	return s.Run(ctx)
}

// noting is a handler that notes in the ledger what the inbox says.
type noting struct {
	inbox.Handler
	ledger ledger
}

func (n noting) Handle(ctx context.Context, m *outbox.Message) (inbox.Outcome, error) {
	began := time.Now()
	outcome, err := n.Handler.Handle(ctx, m)
	switch outcome {
	case inbox.OutcomeApplied:
		err = n.ledger.note(applied, began, m.ID)
	case inbox.OutcomeDuplicate:
		err = n.ledger.note(duplicates, began, m.ID)
	}
	return outcome, err
}
