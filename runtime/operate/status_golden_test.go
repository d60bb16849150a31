package operate_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

var updateStatus = flag.Bool("update-status", false, "write testdata/status.golden")

// The golden file has every heading of status. The clock of synctest keeps its times constant.
func TestStatusMatchesItsGoldenFile(t *testing.T) {
	const file = "testdata/status.golden"
	var got strings.Builder
	synctest.Test(t, func(t *testing.T) {
		busy := servicetest.OnStore(newBusyStore())
		for _, c := range []struct {
			name, line string
			config     operate.Config
		}{
			{"a busy store", "status", busy},
			{"a busy store", "status --shards --all", busy},
			{"an empty store", "status", servicetest.OnStore(memstore.New(2))},
			{"an empty store", "status --shards", servicetest.OnStore(memstore.New(2))},
			{"several stores", "status", withStores("north", "down")},
			{"no stores", "status", withStores()},
		} {
			for _, line := range []string{c.line, c.line + " --json"} {
				fmt.Fprintf(&got, "==== %s: %s\n", c.name, line)
				code := operate.Run(t.Context(), c.config,
					operate.Process{Args: strings.Fields(line), Stdout: &got, Stderr: &got})
				fmt.Fprintf(&got, "exit %d\n\n", code)
			}
		}
	})
	if *updateStatus {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || got.String() != string(want) {
		t.Errorf("got the following, want %s (%v); see -update-status\n%s", file, err, &got)
	}
}

// withStores returns a program whose stores are busy, apart from the one that is named down.
func withStores(names ...string) operate.Config {
	handlers := binding.Set{Service: "shop"}
	list := func(context.Context) (all []stores.Location, _ error) {
		for _, name := range names {
			all = append(all, stores.Location{Name: name})
		}
		return all, nil
	}
	open := func(_ context.Context, d *stores.Database) (stores.Opened, error) {
		if d.Name == "down" {
			return stores.Opened{}, errors.New("connection refused")
		}
		return stores.Opened{Store: newBusyStore(), Handlers: handlers}, nil
	}
	return operate.Config{
		Service: service.Config{Handlers: handlers, Stores: &stores.Config{List: list, Open: open}},
	}
}

// busyStore has something for each section of status. The embedded interfaces are nil, because
// status calls only the methods below.
type busyStore struct {
	*memstore.Store
	unusedMethods
}

type unusedMethods struct {
	deeperMethods
	eventstore.NamedStore
}

// deeperMethods has the methods that would otherwise conflict with those of the MemStore.
type deeperMethods struct {
	consumerstore.Store
	eventstore.CaptureStore
}

func (s busyStore) Parts() storage.Parts {
	p := *parts.Of(s.Store)
	p.Operator, p.Named, p.Capture, p.Processes, p.Inbox = s, s, s, s, s
	p.Jobs, p.Catalogue = busyJobs{}, s
	return &p
}

func newBusyStore() busyStore {
	s := busyStore{Store: memstore.New(2)}
	s.deeperMethods.Store = new(meminbox.Store)
	return s
}

func ago(d time.Duration) time.Time { return time.Now().Add(-d) }

func (busyStore) Identify(context.Context, eventstore.IdentifyParams) (eventstore.Identity, error) {
	return eventstore.Identity{Name: "north"}, nil
}

func (busyStore) CountEvents(
	_ context.Context, p eventstore.CountEventsParams,
) (eventstore.CountEventsResult, error) {
	return eventstore.CountEventsResult{Counts: []eventstore.EventCount{{
		State: p.State, Topic: "orders", Type: "order.placed", Version: 1, Events: len(p.State),
		Oldest: ago(90 * time.Second),
	}}}, nil
}

func (busyStore) ListShards(
	context.Context, eventstore.ListShardsParams,
) (eventstore.ListShardsResult, error) {
	shards := []eventstore.ShardStatus{{Relay: outbox.ID{1}, Alive: true}, {Shard: 1}}
	return eventstore.ListShardsResult{Shards: shards}, nil
}

func (busyStore) ListUnreachable(
	context.Context, eventstore.ListUnreachableParams,
) (eventstore.ListUnreachableResult, error) {
	return eventstore.ListUnreachableResult{Topics: []eventstore.UnreachableTopic{
		{Relay: outbox.ID{1}, Topic: "orders", For: time.Minute, Error: "no stream"},
	}}, nil
}

func (busyStore) InspectCapture(
	context.Context, eventstore.InspectCaptureParams,
) (eventstore.InspectCaptureResult, error) {
	return eventstore.InspectCaptureResult{Slots: []eventstore.Slot{{Name: "shop_1",
		Lag: 3 << 20}}}, nil
}

func (busyStore) CountDeadMessages(
	_ context.Context, p consumerstore.CountDeadMessagesParams,
) (consumerstore.CountDeadMessagesResult, error) {
	count := consumerstore.DeadMessageCount{
		Consumer: "stock", Type: "order.placed", Version: 1, Messages: 3, Blocking: 1,
		Oldest: ago(2 * time.Hour),
	}
	if p.Filter.State == inboxstore.StateWaiting {
		count.Waiting, count.Retrying = 3, 1
	}
	return consumerstore.CountDeadMessagesResult{Counts: []consumerstore.DeadMessageCount{count}},
		nil
}

func (busyStore) ListDeadMessages(
	context.Context, inboxstore.ListDeadMessagesParams,
) (inboxstore.ListDeadMessagesResult, error) {
	return inboxstore.ListDeadMessagesResult{}, nil
}

func (busyStore) SaveProcess(context.Context, eventstore.Process) error { return nil }

func (busyStore) ListProcesses(context.Context) ([]eventstore.Process, error) {
	lag := 2000
	p := survey.Process{
		Name: "host:1", Roles: []string{"relay", "consume"},
		Consumers: map[string]*survey.Subscription{
			"stock": {Connected: true, Lag: &lag, CommitBound: true},
		},
		Running: []delivery.SlowAttempt{{
			Consumer: "stock", Type: "order.placed@1", ID: outbox.ID{2}, Age: 2 * time.Minute,
			Timeout: 5 * time.Minute,
		}},
	}
	for n := range int64(4) {
		kind := env.Ignored{Consumer: "stock", Topic: "orders", Type: fmt.Sprint("other", n)}
		p.Ignored = append(p.Ignored, survey.IgnoredCount{Ignored: kind, Messages: n + 1})
	}
	report, err := json.Marshal(p)
	return []eventstore.Process{{Report: string(report), Age: 5 * time.Second}}, err
}

func (busyStore) JobTypes() []*jobs.Type {
	return []*jobs.Type{{
		Name: "report.send", Version: 1, Queue: "mail", Cron: "0 6 * * *", Zone: "UTC",
		Args: noArgs{},
	}}
}

type noArgs struct{}

func (noArgs) OutboxJob() jobs.Spec { return jobs.Spec{} }

// noRecords finds no job that is suspected, postponed or expired.
type noRecords struct{ jobstore.Editor }

func (noRecords) Ranked(context.Context, jobstore.Range) ([]*jobstore.Record, error) {
	return nil, nil
}

func (noRecords) Postponed(context.Context, string) (int64, time.Duration, error) {
	return 0, 0, nil
}

func (noRecords) Expired(context.Context, jobstore.Scan, bool) ([]jobstore.Ref, error) {
	return nil, nil
}

type busyJobs struct{ jobstore.DB }

func (busyJobs) CountRetrying(context.Context, jobstore.Scan) (jobstore.Retrying, error) {
	return jobstore.Retrying{}, nil
}

func (busyJobs) Editor() jobstore.Editor                { return noRecords{} }
func (busyJobs) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (busyJobs) List(context.Context, jobstore.Page) ([]jobstore.Job, error) { return nil, nil }

func (busyJobs) Holds(context.Context, string, int) ([]jobstore.Hold, error) { return nil, nil }

func (busyJobs) Find(context.Context, jobstore.Page, []string, []string) ([]jobstore.Job, error) {
	return nil, nil
}

func (busyJobs) NextQueue(_ context.Context, after string) (string, error) {
	if after == "" {
		return "mail", nil
	}
	return "", nil
}

func (busyJobs) Count(_ context.Context, s jobstore.Scan) ([]jobstore.Count, error) {
	return []jobstore.Count{{
		Type: "report.send", Version: 1, Jobs: len(s.State), Due: 2, Cancelled: 1, Age: time.Minute,
	}}, nil
}

func (busyJobs) Controls(context.Context) ([]jobstore.Control, error) {
	return []jobstore.Control{
		{Name: "queue:mail", Paused: true},
		{Name: "worker:mail", LastTick: ago(8 * time.Second)},
		{Name: "schedule:report.send", LastTick: ago(time.Hour)},
		{Name: "tick:report.send", LastTick: ago(18 * time.Hour)},
	}, nil
}
