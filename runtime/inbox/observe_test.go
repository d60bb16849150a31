package inbox_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// counts is an Observer that counts measurements.
type counts map[string]int

func (c counts) Observe(m metrics.Measurement) { c[fmt.Sprint(m.Name, m.LabelValues)]++ }

func TestWhatConsumersMeasure(t *testing.T) {
	t.Parallel()
	var fail error
	observed := counts{}
	i := newInbox(newMemStore(),
		func(ctx context.Context, tx *memTx, m *outbox.Message, e placed) error {
			return errors.Join(fail, record(ctx, tx, m, e))
		}).Observe(observed)
	m, newer, other := message("o1"), message("o2"), message("o3")
	newer.Version, other.Type = 2, "secret"
	expect(t, i, m, inbox.OutcomeApplied)
	expect(t, i, m, inbox.OutcomeDuplicate)
	expect(t, i, other, inbox.OutcomeIgnored)
	_, _ = i.Handle(t.Context(), newer)
	fail = errors.New("no stock")
	_, _ = i.Handle(t.Context(), message("o4"))
	want := counts{
		"outboxgen_handled_total[stock order.placed@1 applied]":   1,
		"outboxgen_handle_seconds[stock order.placed@1]":          1,
		"outboxgen_handled_total[stock order.placed@1 duplicate]": 1,
		"outboxgen_handled_total[stock other ignored]":            1,
		"outboxgen_handled_total[stock other unknown version]":    1,
		"outboxgen_handled_total[stock order.placed@1 failed]":    1,
	}
	if diff := cmp.Diff(want, observed); diff != "" {
		t.Error(diff)
	}
}

// uncountable is a store with so many dead messages that a full count times out.
type uncountable struct{ *storetest.Store }

func (s uncountable) Parts() storage.Parts { return s.ReplacedBy(s) }

func (uncountable) CountDeadMessages(
	_ context.Context, p consumerstore.CountDeadMessagesParams,
) (r consumerstore.CountDeadMessagesResult, _ error) {
	if p.Limit == math.MaxInt32 {
		return r, context.DeadlineExceeded
	}
	r.Counts = []consumerstore.DeadMessageCount{{Messages: p.Limit}}
	return r, nil
}

// gauges is an Observer that keeps the last value of each series.
type gauges map[string]float64

func (g gauges) Observe(m metrics.Measurement) { g[fmt.Sprint(m.Name, m.LabelValues)] = m.Value }

func TestInboxReportsAnIncompleteCount(t *testing.T) {
	t.Parallel()
	for want, store := range []inbox.Store[*memTx]{newMemStore(),
		storetest.Typed[*memTx](uncountable{storetest.Of(newMemStore())})} {
		observed := gauges{}
		routes := map[string]inbox.Route[*memTx]{"order.placed@1": inbox.RouteTo(record)}
		i := inbox.New("stock", store, routes).Observe(observed)
		if err := i.Upkeep(t.Context()); err != nil {
			t.Fatal(err)
		}
		got, found := observed["outboxgen_count_incomplete[consumer stock]"]
		if !found || got != float64(want) {
			t.Errorf("got %v (reported: %v), want %v", got, found, want)
		}
	}
}

func TestRoutesCanBeIntercepted(t *testing.T) {
	t.Parallel()
	s := newMemStore()
	refused := errors.New("refused")
	result := refused
	i := newInbox(s, record).Intercept(func(next inbox.Route[*memTx]) inbox.Route[*memTx] {
		return func(ctx context.Context, tx *memTx, m *outbox.Message) error {
			return errors.Join(next(ctx, tx, m), result)
		}
	})
	m := message("o1")
	if _, err := i.Handle(t.Context(), m); !errors.Is(err, refused) || len(s.applied()) != 0 {
		t.Errorf("got %v, and applied %v", err, s.applied())
	}
	result = nil
	expect(t, i, m, inbox.OutcomeApplied)
}
