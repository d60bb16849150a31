package outbox_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// incident happens to the database during one read.
type incident struct {
	takes         time.Duration
	changesServer bool
	goesBack      bool
}

// shifting is a store that has an incident during the first read of one kind that finds events.
type shifting struct {
	*memstore.Store
	incident
	during    string
	hasStatus bool // Read returns a status, which precedes the incident

	found                 atomic.Pointer[[]eventstore.Item] // by the read of the incident
	servers, incarnations atomic.Int64
	checks                atomic.Int64
}

func (s *shifting) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *shifting) observe(read string, items []eventstore.Item) {
	if read != s.during || len(items) == 0 || s.found.Load() != nil {
		return
	}
	time.Sleep(s.takes)
	if s.changesServer {
		s.servers.Add(1)
	}
	if s.goesBack {
		s.incarnations.Add(1)
	}
	items = slices.Clone(items)
	s.found.Store(&items)
}

// foundDuringIncident reports whether the read of the incident has returned an event.
func (s *shifting) foundDuringIncident(id outbox.ID) bool {
	found := s.found.Load()
	return found != nil &&
		slices.ContainsFunc(*found, func(i eventstore.Item) bool { return i.ID == id })
}

func (s *shifting) Check(
	ctx context.Context, p eventstore.CheckParams,
) (eventstore.CheckResult, error) {
	s.checks.Add(1)
	result, err := s.Store.Check(ctx, p)
	result.Incarnation = fmt.Sprint(s.incarnations.Load())
	return result, err
}

func (s *shifting) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	result, err := s.Store.Read(ctx, p)
	if err == nil && s.hasStatus && p.Status != nil {
		result.Status = &eventstore.Status{RetryDue: true}
		result.Status.Check, err = s.Check(ctx, p.Status.Check)
	}
	s.observe("Read", result.Items)
	return result, err
}

func (s *shifting) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	result, err := s.Store.ReadDue(ctx, p)
	s.observe("ReadDue", result.Items)
	return result, err
}

func (s *shifting) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	result, err := s.Store.ReadKeys(ctx, p)
	s.observe("ReadKeys", result.Items)
	return result, err
}

// runShifting runs a relay in simulated time, and returns it. The publisher refuses the first
// event of a key once, so that the relay needs each kind of read. It calls onPublish first.
func runShifting(
	t *testing.T, store *shifting, onPublish func(*outbox.Relay, *outbox.Message),
) *outbox.Relay {
	store.Store = memstore.New(1)
	parts.Of(store).ServerChanges = store.servers.Load

	var relay *outbox.Relay
	var hasRefused atomic.Bool
	publisher := &outboxtest.FaultyPublisher{
		Next: new(outboxtest.RecordingPublisher),
		Decide: func(m *outbox.Message) outboxtest.Fault {
			onPublish(relay, m)
			if !hasRefused.Swap(true) {
				return outboxtest.Refuse
			}
			return outboxtest.Deliver
		},
	}
	relay, err := outbox.NewRelay(store, publisher,
		outbox.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- relay.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	return relay
}

// switchLamps commits n events of one key.
func switchLamps(t *testing.T, store *memstore.Store, n int) {
	t.Helper()
	tx := store.Begin()
	events := slices.Repeat([]outbox.Event{LampSwitched{Room: "hall"}}, n)
	if _, err := tx.Enqueue(t.Context(), events); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
}

// TestReadAcrossAnIncidentIsCheckedBeforeItIsPublished has the database go back after the check
// that precedes a read. The session's positions no longer hold, so only a new session may publish
// the events of that read. An incident that loses nothing does not end the session.
func TestReadAcrossAnIncidentIsCheckedBeforeItIsPublished(t *testing.T) {
	t.Parallel()
	for name, incident := range map[string]incident{
		"quick switchover":    {changesServer: true, goesBack: true},
		"wait for a restore":  {takes: time.Second, goesBack: true},
		"harmless switchover": {changesServer: true},
		"harmless wait":       {takes: time.Second},
	} {
		for _, read := range []string{"Read", "ReadDue", "ReadKeys"} {
			for _, hasStatus := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/status=%t", name, read, hasStatus), func(t *testing.T) {
					store := &shifting{incident: incident, during: read, hasStatus: hasStatus}
					synctest.Test(t, func(t *testing.T) { checkIncident(t, store) })
				})
			}
		}
	}
}

func checkIncident(t *testing.T, store *shifting) {
	relay := runShifting(t, store, func(relay *outbox.Relay, m *outbox.Message) {
		isStale := store.incarnations.Load() > relay.Stats().LeasesLost
		if isStale && store.foundDuringIncident(m.ID) {
			t.Error("the former session has published an event of that read")
		}
	})
	switchLamps(t, store.Store, 3)
	time.Sleep(time.Minute)

	if store.found.Load() == nil {
		t.Fatal("the incident has not happened")
	}
	if n := len(store.Pending()); n != 0 {
		t.Errorf("%d events are pending", n)
	}
	if got, want := relay.Stats().LeasesLost, store.incarnations.Load(); got != want {
		t.Errorf("the relay has restarted %d times, want %d", got, want)
	}
}

// TestOrdinaryReadsNeedNoFurtherCheck also has a change of server, which must cost one check
// rather than one for each later read.
func TestOrdinaryReadsNeedNoFurtherCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := &shifting{changesServer: true, during: "Read"}
		relay := runShifting(t, store, func(*outbox.Relay, *outbox.Message) {})

		const events, gap, checksPerSecond = 1000, 10 * time.Millisecond, 10
		for range events {
			switchLamps(t, store.Store, 1)
			time.Sleep(gap)
		}

		if relay.Stats().Published == 0 {
			t.Fatal("nothing was published")
		}
		limit := int64((events*gap).Seconds())*checksPerSecond + 2 // the first, and the change
		if got := store.checks.Load(); got > limit {
			t.Errorf("got %d checks, want at most %d", got, limit)
		}
	})
}

// slowReads is a store with statuses, whose reads each need a check of their own.
type slowReads struct {
	*memstore.Store
	reads, statuses atomic.Int64 // that found events
}

func (s *slowReads) Parts() storage.Parts { return storetest.Replace(s.Store, s) }

func (s *slowReads) Read(
	ctx context.Context, p eventstore.ReadParams,
) (eventstore.ReadResult, error) {
	result, err := s.Store.Read(ctx, p)
	if err == nil && p.Status != nil {
		result.Status = new(eventstore.Status)
		result.Status.Check, err = s.Check(ctx, p.Status.Check)
	}
	if len(result.Items) > 0 {
		s.reads.Add(1)
		if result.Status != nil {
			s.statuses.Add(1)
		}
		time.Sleep(time.Second)
	}
	return result, err
}

// TestSlowReadsOfABacklogKeepAskingForAStatus matters because only a status tells the relay that
// retries are due.
func TestSlowReadsOfABacklogKeepAskingForAStatus(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := &slowReads{Store: memstore.New(1)}
		switchLamps(t, store.Store, 2000)
		relay, err := outbox.NewRelay(store, new(outboxtest.RecordingPublisher),
			outbox.Config{MaxInFlight: 64})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := relay.RunOnce(t.Context()); err != nil {
			t.Fatal(err)
		}

		reads, statuses := store.reads.Load(), store.statuses.Load()
		if reads < 30 || statuses < reads/3 {
			t.Errorf("%d of %d reads had a status, want a third of at least 30", statuses, reads)
		}
	})
}
