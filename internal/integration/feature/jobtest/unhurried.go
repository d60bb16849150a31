// Package jobtest keeps the tests of jobs independent of the machine's speed.
package jobtest

import (
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type declaringStore interface {
	jobs.Store
	JobTypes() []*jobs.Type
}

// Unhurried wraps a generated store so that its lookups outside a transaction outlast their
// deadline, unless the pool is full. An enqueue gives such a lookup only a second, and then stores
// a standby in place of reporting a duplicate. That is correct, but a stalled process would fail
// tests of duplicates.
func Unhurried(store jobs.Store) jobs.Store { return unhurried{store.(declaringStore)} }

type unhurried struct{ declaringStore }

func (s unhurried) Parts() storage.Parts {
	return storetest.WithJobs(s.declaringStore, unhurriedDB{parts.Of(s.declaringStore).Jobs})
}

type unhurriedDB struct{ jobstore.DB }

func (d unhurriedDB) Editor() jobstore.Editor { return unhurriedEditor{d.DB.Editor(), d.DB} }

func (d unhurriedDB) Overflow(ctx context.Context, read jobstore.Read) error {
	return d.DB.Overflow(ctx, func(_ context.Context, s jobstore.Statements) error {
		patient, cancel := context.WithTimeout(ctx, eventually.Patience)
		defer cancel()
		return read(patient, s)
	})
}

type unhurriedEditor struct {
	jobstore.Editor
	db jobstore.DB
}

// lookUp repeats a read that has missed its deadline, if a connection is free.
func lookUp[P, R any](
	ctx context.Context, db jobstore.DB, read func(context.Context, P) (R, error), params P,
) (R, error) {
	result, err := read(ctx, params)
	if err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) || !db.Spare() {
		return result, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), eventually.Patience)
	defer cancel()
	return read(ctx, params)
}

func (e unhurriedEditor) Inspect(ctx context.Context, id outbox.ID) (*jobstore.Record, error) {
	return lookUp(ctx, e.db, e.Editor.Inspect, id)
}

func (e unhurriedEditor) Holder(ctx context.Context, value outbox.ID) (*jobstore.Record, error) {
	return lookUp(ctx, e.db, e.Editor.Holder, value)
}

func (e unhurriedEditor) Ranked(ctx context.Context, r jobstore.Range) ([]*jobstore.Record, error) {
	return lookUp(ctx, e.db, e.Editor.Ranked, r)
}

func (e unhurriedEditor) Note(ctx context.Context, seq int64) (jobstore.Note, error) {
	return lookUp(ctx, e.db, e.Editor.Note, seq)
}

func (e unhurriedEditor) Next(ctx context.Context, k jobstore.KeyScan) (int64, error) {
	return lookUp(ctx, e.db, e.Editor.Next, k)
}
