package storesuite

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// marker starts every personal value in these tests. The values are valid names in SQL.
const marker = "zq7"

// person is an event, a job and a request with personal data, as generated code declares them.
type person struct {
	Order string `json:"order"`
	Name  string `json:"name"`
}

var (
	personPublic = []string{"order"}
	personEvent  = outbox.PayloadTypeOf[person](personPublic...)
	personJob    = &jobs.Type{
		Name: "person.greet", Version: 1, Queue: "q", Args: person{}, PublicArgs: personPublic,
		Retry: outbox.Retry{MaxAttempts: 1},
	}
)

func (person) EventType() outbox.EventType {
	return outbox.EventType{Name: "person.joined", Version: 1, Topic: "things"}
}

func (p person) EventKey() string   { return p.Order }
func (person) OutboxJob() jobs.Spec { return jobs.Spec{Type: personJob} }
func (person) LogValue() slog.Value { return slog.StringValue("[personal data]") }

func named(n int) person { return person{fmt.Sprint("order-", n), fmt.Sprint(marker, "_name_", n)} }

// refusal quotes the person, and the event about someone else that it prepares with ctx.
func (p person) refusal(ctx context.Context) error {
	other := person{"order-0", marker + "_other"}
	_, err := outbox.Encode(ctx, 1, []person{other})
	return errors.Join(err, fmt.Errorf("%w: %s of %q for %x", errNoStock, p.Order, p.Name,
		other.Name), errors.New(other.Name))
}

// expectCleaned fails unless text has masks in place of personal values, and keeps the rest.
func expectCleaned(t *testing.T, name, text, kept string) {
	t.Helper()
	if strings.Contains(text, marker) || strings.Contains(text, fmt.Sprintf("%x", marker)) ||
		!strings.Contains(text, "[personal data]") || !strings.Contains(text, kept) {
		t.Errorf("%s: got %q, want %q and no personal data", name, text, kept)
	}
}

// logBuffer is a log that tests can read.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// refuser returns an inbox whose handler quotes every event that it is given.
func (c *consuming[Tx]) refuser(config inbox.Config, log *logBuffer) *inbox.Inbox[Tx] {
	handle := func(ctx context.Context, _ Tx, m *outbox.Message, p person) error {
		if config.Set == 0 {
			return p.refusal(ctx)
		}
		return inbox.JoinSet(ctx, m, p,
			func(ctx context.Context, all []inbox.Delivered[person]) (err error) {
				for _, d := range all {
					err = errors.Join(err, d.Event.refusal(ctx))
				}
				return err
			})
	}
	routes := map[string]inbox.Route[Tx]{personEvent.String(): inbox.RouteTo(handle)}
	return inbox.New(consumer, c.InboxHarness.Store, routes).Configure(parking(config)).
		Use(inbox.Logging(log.logger()))
}

func (c *consuming[Tx]) testCleanedErrors() {
	var log logBuffer
	var all []*outbox.Message
	for n, config := range []inbox.Config{{}, {Batch: 4}, {Set: 4}} {
		config.MaxAttempts, config.OnFailure = 1, inbox.PolicyBlock
		i := c.refuser(config, &log)
		all = append(all, outboxtest.Message(c.T, named(2*n)),
			outboxtest.Message(c.T, named(2*n+1)))
		for run := all[2*n:]; len(run) > 0; run = run[1:] {
			results := inbox.HandleRun(c.Context(),
				func(yield func(func(context.Context) (inbox.Outcome, error)) bool) {
					for _, m := range run {
						if !yield(func(ctx context.Context) (inbox.Outcome, error) {
							return i.Handle(ctx, m)
						}) {
							return
						}
					}
				})
			c.equal("errors.Is", errors.Is(results[0].Err, errNoStock), true)
			expectCleaned(c.T, "returned", fmt.Sprint(results[0].Err), run[0].Key)
		}
	}
	for attempts := range int32(2) {
		dead := c.dead(inboxstore.ListDeadMessagesParams{})
		c.equal("dead messages", len(dead), len(all))
		for _, d := range dead {
			c.equal("attempts", d.Attempts, attempts+1)
			expectCleaned(c.T, "stored", d.Error, d.Key)
		}
		c.replayMessages(consumer, all...)
		c.must(c.refuser(inbox.Config{}, &log).Upkeep(c.Context()))
	}
	expectCleaned(c.T, "log", log.String(), "order-5")
}

func (c *consuming[Tx]) testCleanedWaitingErrors() {
	w := &waiter[Tx]{c: c, Inbox: c.refuser(inbox.Config{}, new(logBuffer))}
	w.retrier = inbox.NewRetrier(w, inbox.RetryConfig{Attempt: func(
		_ context.Context, m *outbox.Message, _ int,
	) (inbox.Outcome, time.Duration, error) {
		return inbox.OutcomeFailed, time.Hour, fmt.Errorf("a wrapper refused %s", m.Payload)
	}})
	w.deliver(1, outboxtest.Message(c.T, named(1)))
	expectCleaned(c.T, "stored", c.stored(inboxstore.StateWaiting)[0].Error, "no stock: order-1")
	c.retryNow()
	c.must(w.retrier.RunOnce(c.Context()))
	expectCleaned(c.T, "retried", c.stored(inboxstore.StateWaiting)[0].Error, "a wrapper refused")
}

func (w *jobWorld) testCleanedErrors() {
	ref := w.enqueue(named(1))
	run := func(ctx context.Context, job *jobs.Attempt, a jobs.Args) error {
		p, cursor := a.(person), marker+"_cursor"
		err := job.Checkpoint(ctx, cursor, func(any) error { return nil })
		w.want("Checkpoint", err, nil)
		return job.Complete(ctx, func(tx any) (any, error) {
			return nil, errors.Join(w.Exec(ctx, tx, "INSERT INTO "+p.Name+" VALUES (1)"),
				p.refusal(ctx), errors.New(cursor))
		})
	}
	var log logBuffer
	q := jobs.Queue{Name: "q", Routes: []jobs.Route{{Type: personJob, Run: run}}}.
		Use(func(ctx context.Context, _ *jobs.Call, next func(context.Context) error) error {
			err := next(ctx)
			log.logger().Info("middleware", "error", err)
			return err
		})
	q = jobs.OnDead(q, func(ctx context.Context, _ any, _ jobs.Info, p person, e error) error {
		log.logger().Info("hook", "cause", e)
		return p.refusal(ctx)
	})
	runner, err := jobs.NewRunner(w.store, jobs.Config{Logger: log.logger()}, q)
	w.must(err)
	ctx, cancel := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	running.Go(func() { w.want("Run", runner.Run(ctx), nil) })
	eventually.True(w.T, "the failure", func() bool { return w.find(ref).Error != "" })
	cancel()
	running.Wait()
	expectCleaned(w.T, "stored", w.find(ref).Error, "no stock: order-1")
	expectCleaned(w.T, "log", log.String(), "no stock: order-1")
}

func (s *keySuite[Tx]) testCleanedErrors() {
	s.endpoint.Request, s.endpoint.PublicRequest = person{}, personPublic
	p := named(1)
	body := fmt.Sprintf(`{"order": %q, "name": %q}`, p.Order, p.Name)
	refuse := func(ctx context.Context, tx Tx) error {
		return errors.Join(s.Exec(ctx, tx, "INSERT INTO "+p.Name+" VALUES (1)"), p.refusal(ctx))
	}
	s.request.Content = idempotency.JSON([]byte(body))
	_, err := s.do(s.store, s.request, refuse)
	s.is(err, errNoStock)
	expectCleaned(s.T, "returned", fmt.Sprint(err), "no stock: order-1")

	var log logBuffer
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	r.Header.Set(idempotency.KeyHeader, uuid.NewString())
	idempotency.Handler(s.store, &s.endpoint, func(*http.Request) string { return "ann" },
		func(ctx context.Context, tx Tx, p person) (person, error) { return p, refuse(ctx, tx) },
		idempotency.WithLogger(log.logger())).ServeHTTP(httptest.NewRecorder(), r)
	expectCleaned(s.T, "log", log.String(), "no stock: order-1")
}
