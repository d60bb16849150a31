package mysql_test

import (
	"context"
	"database/sql"
	"testing"

	prefixed "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/mysql/plain/events"
	"github.com/outboxgen/outboxgen/internal/integration/database/storetest"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// unusual changes every setting that could affect the store's results.
var unusual = []string{
	"clientFoundRows=true", "interpolateParams=true", "parseTime=true", "columnsWithAlias=true",
	"charset=latin1", "time_zone='-09:30'", "loc=Asia%2FTokyo",
	"sql_mode='ANSI,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE,ONLY_FULL_GROUP_BY'",
}

// generated is a store whose events have the type E.
type generated[E any] interface {
	storesuite.Store
	Enqueue(context.Context, *sql.Tx, ...E) ([]outbox.ID, error)
	EnqueueVersions(context.Context, *sql.Tx, []E, ...outbox.EnqueueOption) (outbox.ID, error)
}

type transaction[E any] struct {
	*sql.Tx
	store   generated[E]
	convert func(outbox.Event) E
}

func (tx transaction[E]) Commit(context.Context) error   { return tx.Tx.Commit() }
func (tx transaction[E]) Rollback(context.Context) error { return tx.Tx.Rollback() }

func (tx transaction[E]) Enqueue(
	ctx context.Context, list []outbox.Event, opts ...outbox.EnqueueOption,
) ([]outbox.ID, error) {
	var converted []E
	for _, e := range list {
		converted = append(converted, tx.convert(e))
	}
	if len(list) != 1 {
		return tx.store.Enqueue(ctx, tx.Tx, converted...)
	}
	id, err := tx.store.EnqueueVersions(ctx, tx.Tx, converted, opts...)
	return []outbox.ID{id}, err
}

func harness[E any](w *world, s generated[E], convert func(outbox.Event) E) storesuite.Harness {
	return storesuite.Harness{Store: s, Begin: func(ctx context.Context) (storesuite.Tx, error) {
		tx, err := w.pool.BeginTx(ctx, nil)
		return transaction[E]{tx, s, convert}, err
	}}
}

func plain(options ...string) func(*testing.T) storesuite.Harness {
	return func(t *testing.T) storesuite.Harness {
		w := newWorld(t).with(options...)
		return harness(w, w.store, func(e outbox.Event) events.Event {
			switch e := e.(type) {
			case storesuite.StrictEvent:
				return events.StrictHappenedV1(e)
			case storesuite.LooseEvent:
				return events.LooseHappenedV1(e)
			case storesuite.BriefEvent:
				return events.BriefHappenedV1(e)
			}
			if e := e.(outboxtest.Event); e.Entity == "" {
				return events.StrayHappenedV1(e)
			}
			return events.ThingHappenedV1(e.(outboxtest.Event))
		})
	}
}

func TestStore(t *testing.T) {
	storesuite.TestStore(t, plain())
	storesuite.TestStoreOverlap(t, plain())
	storesuite.TestStorePolicies(t, plain())
	storetest.TestMixedEnqueues(t, plain())
	storesuite.TestOperator(t, plain())
}

func retaining(options ...string) func(*testing.T) storesuite.Harness {
	return func(t *testing.T) storesuite.Harness {
		w := worldIn(t, mysqlenv.New(t), "personal").with(options...)
		return harness(w, prefixed.NewStore(w.pool), func(e outbox.Event) prefixed.Event {
			if e := e.(outboxtest.Event); e.Entity == "" {
				return prefixed.StrayHappenedV1(e)
			}
			return prefixed.ThingHappenedV1(e.(outboxtest.Event))
		})
	}
}

func TestRetention(t *testing.T) { storesuite.TestRetention(t, retaining()) }

func inboxes(options ...string) func(*testing.T) storesuite.InboxHarness[*sql.Tx] {
	return func(t *testing.T) storesuite.InboxHarness[*sql.Tx] {
		s := newWorld(t).with(options...).store
		return storesuite.InboxHarness[*sql.Tx]{
			Store: s, Outbox: s, Break: func(tx *sql.Tx) { _ = tx.Rollback() },
			Enqueue: func(ctx context.Context, tx *sql.Tx, e outboxtest.Event,
				opts ...outbox.EnqueueOption) (outbox.ID, error) {
				return s.EnqueueThingHappenedV1(ctx, tx, events.ThingHappenedV1(e), opts...)
			},
		}
	}
}

func TestInbox(t *testing.T) {
	storesuite.TestInbox(t, inboxes())
	storesuite.TestInboxOverlap(t, inboxes())
	storesuite.TestDeadInbox(t, inboxes())
	storesuite.TestWaitingInbox(t, inboxes())
	storesuite.TestDeadInboxOverlap(t, inboxes())
	storesuite.TestEnqueued(t, inboxes())
	storesuite.TestEnqueuedOverlap(t, inboxes())
}
