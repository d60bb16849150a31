//go:build servers

package handlers_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"

	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
)

// These are charge.created@1 with the default ordering, under which a dead letter holds its key.
type (
	strictPgx struct {
		postgres.ChargeCreatedV1 `json:"charge"`
	}
	strictDatabaseSQL struct {
		pgsql.StrictHappenedV1 `json:"charge"` // whose id, unlike the charge's, is not its key
	}
	strictMySQL struct {
		mysql.ChargeCreatedV1 `json:"charge"`
	}
	strictSQLite struct {
		sqlite.ChargeCreatedV1 `json:"charge"`
	}
)

var strictType = outbox.EventType{
	Name: "charge.created", Version: 1, Topic: "charges", Ordering: outbox.OrderingStrict,
}

func (strictPgx) EventType() outbox.EventType         { return strictType }
func (strictDatabaseSQL) EventType() outbox.EventType { return strictType }
func (strictMySQL) EventType() outbox.EventType       { return strictType }
func (strictSQLite) EventType() outbox.EventType      { return strictType }

// emitter returns a function that enqueues an event for a key. A header carries the value.
func emitter[Tx, E any](
	enqueue enqueuer[Tx, []E], eventOf func(key uuid.UUID) E,
) func(tx, uuid.UUID, int) error {
	return func(t tx, key uuid.UUID, value int) error {
		header := outbox.WithHeader("value", strconv.Itoa(value))
		_, err := enqueue(t, t.raw.(Tx), []E{eventOf(key)}, header)
		return err
	}
}

// setting is a job that sets the value of an account.
type setting struct {
	Account int64  `json:"account"`
	Value   int64  `json:"value"`
	Queue   string `json:"queue"`
}

// setters has the job type of each ledger by its queue, because decoded arguments must know it too.
var setters sync.Map

func (s setting) OutboxJob() jobs.Spec {
	kind, _ := setters.Load(s.Queue)
	return jobs.Spec{
		Type: kind.(*jobs.Type), Key: fmt.Sprint(s.Account),
		Unique: []string{fmt.Sprint(s.Account, s.Value)},
	}
}

// The parties that see the values of an account.
const (
	commits   = "commits"
	publisher = "publisher"
	worker    = "jobs"
)

var consumerNames = []string{"first", "second"}

// ledger has the values of each account, in the order in which each party has seen them.
type ledger struct {
	*world
	setter    *jobs.Type
	relay     *outbox.Relay
	runner    *jobs.Runner
	consumers []inbox.Maintained
	local     outbox.Publisher

	// fails, if set, reports whether a party gives up on a value when it first gets that value.
	fails func(party string, value int) bool
	// hasRounds is set if the test calls catchUp and replay until no work is left.
	hasRounds bool

	mu       sync.Mutex
	values   map[view][]int
	failures map[string][]outbox.ID // by party; the work that has been given up
}

// view identifies the values that one party has seen of one account.
type view struct {
	party   string
	account int
}

// newLedger returns a ledger whose jobs are unique as given, or not at all.
func newLedger(w *world, unique string) *ledger {
	l := &ledger{
		world: w, values: map[view][]int{}, failures: map[string][]outbox.ID{},
		setter: &jobs.Type{
			Name: "value.set", Version: 1, Queue: uuid.NewString()[:8], Args: setting{},
			Keyed: true, Unique: unique, SetsState: unique == "unfinished",
		},
	}
	setters.Store(l.setter.Queue, l.setter)
	run := func(_ context.Context, _ any, job jobs.Info, args jobs.Args) (any, error) {
		s := args.(setting)
		return nil, l.receive(worker, job.ID, int(s.Account), int(s.Value))
	}

	var handlers []inbox.Handler
	for _, name := range consumerNames {
		consumer := w.consuming(name, inbox.Config{},
			func(_ tx, m *outbox.Message) error { return l.receiveEvent(name, m) })
		l.consumers, handlers = append(l.consumers, consumer), append(handlers, consumer)
	}
	l.local = outboxlocal.NewPublisher(outboxlocal.PublisherConfig{Logger: quiet}, handlers...)

	var err error
	l.relay, err = outbox.NewRelay(w.jobs, l, outbox.Config{
		Logger: quiet, Lease: 2 * eventually.Patience, PublishTimeout: eventually.Patience,
		MinRetryDelay: time.Millisecond, MaxRetryDelay: time.Millisecond,
		MaxAttempts: outbox.Unlimited,
	})
	must(w.T, err)
	l.runner, err = jobs.NewRunner(w.jobs,
		jobs.Config{Logger: quiet, Lease: eventually.Patience, Timeout: eventually.Patience},
		jobs.Queue{Name: l.setter.Queue, Routes: []jobs.Route{{Type: l.setter, RunTx: run}}})
	must(w.T, err)
	return l
}

// Publish passes an event to the consumers.
func (l *ledger) Publish(ctx context.Context, m *outbox.Message) error {
	if err := l.receiveEvent(publisher, m); err != nil {
		return err
	}
	return l.local.Publish(ctx, m)
}

func (l *ledger) receiveEvent(party string, m *outbox.Message) error {
	value, err := strconv.Atoi(m.Headers["value"])
	if err != nil {
		return err
	}
	return l.receive(party, m.ID, int(uuid.MustParse(m.Key)[0]), value)
}

// receive notes a value, unless the party gives up on it.
func (l *ledger) receive(party string, id outbox.ID, account, value int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fails != nil && l.fails(party, value) && !slices.Contains(l.failures[party], id) {
		l.failures[party] = append(l.failures[party], id)
		return outbox.Permanent(errRefused)
	}

	v := view{party, account}
	l.values[v] = append(l.values[v], value)
	return nil
}

// seen returns the values that a party has seen of an account.
func (l *ledger) seen(party string, account int) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.values[view{party, account}])
}

// announce enqueues an event and a job.
func (l *ledger) announce(t tx, account, value int) error {
	if err := l.emitFor(t, uuid.UUID{byte(account)}, value); err != nil {
		return err
	}
	job := setting{int64(account), int64(value), l.setter.Queue}
	_, err := jobs.Enqueue(t, l.jobs, t.raw, job)
	return err
}

// update sets an account's row. The row's lock makes the order of the notes that of the commits.
func (l *ledger) update(t tx, account, value int) error {
	err := t.exec(fmt.Sprintf("UPDATE account SET n = %d WHERE id = %d", value, account))
	if err != nil {
		return err
	}
	return l.receive(commits, outbox.ID{}, account, value)
}

// set announces a value for the first account, and then updates the account.
func (l *ledger) set(value int) handler {
	return func(t tx) error { return cmp.Or(l.announce(t, 1, value), l.update(t, 1, value)) }
}

// catchUp publishes the events and runs the jobs that have been committed.
func (l *ledger) catchUp() {
	_, err := l.relay.RunOnce(l.Context())
	l.checkStep("the relay", err)
	_, err = l.runner.RunOnce(l.Context())
	l.checkStep("the runner", err)
}

// replay acts as an operator who replays all the work that has been given up.
func (l *ledger) replay() {
	l.mu.Lock()
	failures := maps.Clone(l.failures)
	l.mu.Unlock()

	ctx := l.Context()
	_, err := jobs.OperatorOf(l.jobs).Replay(ctx, failures[worker]...)
	l.checkStep("the replay of jobs", err)
	_, err = parts.Of(l.jobs).ReplayDeadLetters(ctx,
		storage.ReplayDeadLettersParams{IDs: failures[publisher]})
	l.checkStep("the replay of events", err)
	for n, name := range consumerNames {
		_, err = l.dead.ReplayDeadMessages(ctx,
			inboxstore.ReplayDeadMessagesParams{Consumer: name, IDs: failures[name]})
		l.checkStep("the replay of messages", cmp.Or(err, l.consumers[n].Upkeep(ctx)))
	}
}

// checkStep fails the test if a step of catchUp or replay has failed. With rounds, a step may end
// early in the two ways that a stall of the process causes, because the store's own limits are
// fixed: an inbox gives a call 10 s, and MySQL ends the store's transactions after 5 s of silence.
// The next round must then do the rest, in the same order.
func (l *ledger) checkStep(step string, err error) {
	l.Helper()
	isStall := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, inbox.ErrConnectionLost)
	if isStall && l.hasRounds {
		l.Logf("%s ended early: %v", step, err)
		return
	}
	l.want("the error of "+step, err, nil)
}

// progress counts the different values that the parties have seen or given up.
func (l *ledger) progress() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, values := range l.values {
		n += len(slices.Compact(slices.Sorted(slices.Values(values))))
	}
	for _, ids := range l.failures {
		n += len(ids)
	}
	return n
}

// check compares what the consumers and the jobs have seen of an account with its commits and row.
func (l *ledger) check(account int) {
	l.Helper()
	written := l.seen(commits, account)
	for _, party := range append([]string{worker}, consumerNames...) {
		l.want(party, fmt.Sprint(l.seen(party, account)), fmt.Sprint(written))
	}
	row := fmt.Sprintf("account WHERE id = %d AND n = %d", account, written[len(written)-1])
	l.want("rows with the last value", l.count(row), 1)
}

// overtake starts a rival transaction. It returns when the rival has committed, or has to wait for
// the caller's transaction. The result waits for the rival's commit.
func (l *ledger) overtake(rival handler) (wait func()) {
	ended := make(chan error, 1)
	go func() { ended <- l.atomically(l.Context(), rival) }()
	eventually.Equal(l.T, "the rival has ended or is waiting", func() bool {
		const waiting = "information_schema.processlist WHERE db = DATABASE() " +
			"AND id <> CONNECTION_ID() AND info LIKE '%outbox_key%'"
		return len(ended) > 0 || l.family == "sqlite" || l.family == "mysql" && l.count(waiting) > 0
	}, true)
	return func() { l.want("the rival's error", <-ended, nil) }
}
