//go:build servers

package remedies

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

var errRates = errors.New("the rates are missing")

// scene is an incident in simulated time. Its work is numbered: the key a has the events or jobs 1
// and 2, and the key b has 3 and 4.
type scene struct {
	*simulate.World
	store *simulate.Store

	// failure, if set, is the result of the first work of each key until the cause is removed.
	failure error
	changes []simulate.Change // of every replica
	replica *simulate.Replica // the latest
	command func(line string) string

	fixed chan struct{} // is closed when the cause is removed
	fix   func()        // if set, also removes the cause
	want  []string      // the numbers of each key's work, in the order in which it must run
}

// simulated returns a cause in a service without a store. The function provoke adds one.
func simulated(provoke func(*scene)) cause {
	return func(t *testing.T, test func(*testing.T, incident)) {
		simulate.Test(t, func(w *simulate.World) {
			s := &scene{World: w, fixed: make(chan struct{})}
			s.command = func(line string) string { return w.Command(0, line).Text }
			w.Before = func(_ context.Context, _, label string) error { return s.resultOf(label) }
			provoke(s)
			test(w.T, s)
		})
	}
}

// local returns a cause in a service with one store and no broker.
func local(provoke func(*scene)) cause {
	return simulated(func(s *scene) {
		s.store = s.Single()
		provoke(s)
	})
}

// onKafka is local with a broker.
func onKafka(provoke func(*scene)) cause {
	return local(func(s *scene) {
		s.UseKafka()
		provoke(s)
	})
}

func (s *scene) resultOf(label string) error {
	if !s.isFixed() && strings.ContainsAny(label[len(label)-1:], "13") {
		return s.failure
	}
	return nil
}

func (s *scene) isFixed() bool {
	select {
	case <-s.fixed:
		return true
	default:
		return false
	}
}

// awaitFix returns nil once the cause is removed, unless ctx ends first.
func (s *scene) awaitFix(ctx context.Context) error {
	select {
	case <-s.fixed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *scene) removeCause() {
	close(s.fixed)
	if s.fix != nil {
		s.fix()
	}
}

func (s *scene) start(changes ...simulate.Change) {
	s.replica = s.Start(slices.Concat(s.changes, changes)...)
}

// run starts a replica if the command is that of a role.
func (s *scene) run(line string) string {
	s.Helper()
	words := strings.Fields(line)
	if !slices.Contains([]string{"relay", "consume", "work"}, words[0]) {
		return s.command(line)
	}

	s.start(simulate.Roles(words[0]), func(c *service.Config) {
		if names := words[1:]; len(names) > 0 {
			c.Consumers, c.Queues = names, names
		}
	})
	return ""
}

// patience covers the longest interval of a process's checks.
const patience = 20 * time.Minute

func (s *scene) await(check func() error) {
	s.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > patience {
			s.Fatal(err)
		}
		simulate.Pass(max(2*time.Second, time.Since(began)/4))
	}
}

func (s *scene) checkWork() error {
	got := fmt.Sprint(s.store.Int(`SELECT coalesce(group_concat(substr(label, -1), ''), 0)
		FROM (SELECT label FROM effect WHERE label <> 'tick' ORDER BY rowid)`))
	got = strings.TrimPrefix(got, "0")

	isRight := len(got) == len(strings.Join(s.want, ""))
	for _, want := range s.want {
		isOfOtherKey := func(n rune) bool { return !strings.ContainsRune(want, n) }
		isRight = isRight && string(slices.DeleteFunc([]rune(got), isOfOtherKey)) == want
	}
	if !isRight {
		return fmt.Errorf("the work has run in the order %q, want %q", got, s.want)
	}
	return nil
}

// awaitRows waits until a table, with an optional condition, has n rows.
func (s *scene) awaitRows(n int, rows string) {
	s.Helper()
	s.await(func() error {
		if got := s.store.Int("SELECT count(*) FROM " + rows); got != n {
			return fmt.Errorf("%s: got %d rows, want %d", rows, got, n)
		}
		return nil
	})
}

// withoutRetries makes sure that failed work continues because of a command, not by itself.
func withoutRetries(c *service.Config) {
	const never = 10_000 * time.Hour
	c.Relay.MinRetryDelay, c.Relay.MaxRetryDelay = never, never
	c.Subscriber.MinRetryDelay, c.Subscriber.MaxRetryDelay = never, never
	c.Jobs.MinRetryDelay, c.Jobs.MaxRetryDelay = never, never
}

// onFailure sets the policy of the consumer of a service with one store.
func onFailure(policy inbox.Policy) simulate.Change {
	return func(c *service.Config) {
		consumer := c.Handlers.Consumer("capturer").Inbox.(*inbox.Inbox[*sql.Tx])
		config := consumer.Config()
		config.OnFailure = policy
		consumer.Configure(config)
	}
}

// charge is the fixture's event with a key of its own. Its handler's label ends with its number.
type charge struct {
	ID  uuid.UUID `json:"charge_id"`
	key string
}

func (e charge) EventKey() string { return e.key }

func (e charge) EventType() outbox.EventType {
	t := outbox.EventType{Name: "charge.created", Version: 1, Topic: "charges"}
	if e.key != "" {
		t.Ordering = outbox.OrderingStrict
	}
	return t
}

func (s *scene) enqueueEvent(key string, n int) {
	s.Helper()
	rows, err := outbox.Encode(s.Context(), 1, []charge{{uuid.UUID{15: byte(n)}, key}})
	s.Must(err)
	s.Must(storetest.Of(s.store).InsertRows(s.Context(), rows))
}

// enqueueEvents enqueues two events for each key.
func (s *scene) enqueueEvents(keys ...string) { s.enqueuePairs(keys, s.enqueueEvent) }

func (s *scene) enqueuePairs(keys []string, enqueue func(key string, n int)) {
	for i, key := range keys {
		enqueue(key, 2*i+1)
		enqueue(key, 2*i+2)
		s.want = append(s.want, fmt.Sprintf("%d%d", 2*i+1, 2*i+2))
	}
}

// transfer is a job with a key, which it holds while it is dead.
type transfer struct {
	Account string `json:"account"`
	N       int64  `json:"n"`
}

var transferType = &jobs.Type{
	Name: "transfer.make", Version: 1, Queue: "transfers", Args: transfer{}, Keyed: true,
	Unique: "unfinished",
}

func (a transfer) OutboxJob() jobs.Spec {
	return jobs.Spec{Type: transferType, Key: a.Account, Unique: []string{fmt.Sprint(a.N)}}
}

func (s *scene) enqueueJob(key string, n int) {
	s.Helper()
	s.Must(s.store.Transact(s.Context(), func(tx *sql.Tx) error {
		_, err := jobs.Enqueue(s.Context(), s.store.Store, tx, transfer{key, int64(n)})
		return err
	}))
}

// enqueueJobs enqueues two jobs for each key, and gives the replicas their queue.
func (s *scene) enqueueJobs(keys ...string) {
	s.enqueuePairs(keys, s.enqueueJob)

	run := func(ctx context.Context, tx any, _ jobs.Info, args jobs.Args) (any, error) {
		label := fmt.Sprint("job ", args.(transfer).N)
		if err := s.resultOf(label); err != nil {
			return nil, err
		}
		return nil, simulate.Record(ctx, tx.(*sql.Tx), label)
	}
	s.changes = append(s.changes, func(c *service.Config) {
		c.Handlers.AddQueue("transfers", "", true,
			jobs.Queue{Name: "transfers", Routes: []jobs.Route{{Type: transferType, RunTx: run}}})
	})
}

// crashOn kills each replica that starts the work with the number 1, a number of times.
func (s *scene) crashOn(times int, roles ...string) {
	kills := make(chan struct{})
	s.Before = func(ctx context.Context, _, label string) error {
		if s.isFixed() || !strings.HasSuffix(label, "1") {
			return nil
		}
		select {
		case kills <- struct{}{}:
		case <-ctx.Done():
		}
		return simulate.Sleep(ctx, time.Hour)
	}

	s.changes = append(s.changes, simulate.Roles(roles...), func(c *service.Config) {
		c.Subscriber.DrainTimeout, c.Relay.DrainTimeout = time.Millisecond, time.Millisecond
		c.Jobs.DrainTimeout = time.Millisecond
	})
	for range times {
		s.start()
		select {
		case <-kills:
			s.replica.Crash()
		case <-time.After(patience):
			s.Fatal("the work was not started")
		}
	}
}
