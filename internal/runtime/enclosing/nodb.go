package enclosing

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// This file lets a generated store work without a database, for outboxtest.WithoutDatabase. The
// functions that would use the database ask For whether a Recorder stands in for it.

// RecordingPgxTx is a pgx.Tx that is not nil, but has no connection. Package pgxtx sets it, so that
// the test helpers need not import pgx.
var RecordingPgxTx any

// Recorder keeps what a store would have written.
type Recorder struct {
	Tx   any      // which handlers receive
	Keys sync.Map // the idempotency records, by id

	mu      sync.Mutex
	written []any
}

// RecordedJob holds the arguments of an enqueued job.
type RecordedJob struct{ Args any }

// RecordedResult holds the result that a job passed to Complete.
type RecordedResult struct{ Value any }

var (
	isUsed    atomic.Bool // false outside tests, which keeps For cheap
	recorders sync.Map    // by the store's *eventstore.Instance
)

// Register makes r stand in for the database of a store.
func (r *Recorder) Register(store any) (unregister func()) {
	isUsed.Store(true)
	recorders.Store(store, r)
	return func() { recorders.Delete(store) }
}

// RecorderOf returns the recorder of a store, or nil.
func RecorderOf(store any) *Recorder {
	if !isUsed.Load() {
		return nil
	}
	found, _ := recorders.Load(store)
	r, _ := found.(*Recorder)
	return r
}

// RecorderFor is like Of, but also considers the store whose handler has ctx, because the enqueue
// methods of a handler's transaction do not know their store.
func RecorderFor(ctx context.Context, store any) *Recorder {
	if r := RecorderOf(store); r != nil || !isUsed.Load() {
		return r
	}
	return RecorderOf(Store(ctx))
}

// Write records a value.
func (r *Recorder) Write(v any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written = append(r.written, v)
}

// Recorded returns the recorded values of one type, in order.
func (r *Recorder) Recorded[T any]() (all []T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range r.written {
		if v, ok := v.(T); ok {
			all = append(all, v)
		}
	}
	return all
}

// Savepoint returns a function that forgets the values that are written after this call.
func (r *Recorder) Savepoint() (rollBack func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := slices.Clip(r.written)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.written = kept
	}
}

// RecordTransaction calls f, and forgets what f wrote if it fails.
func (r *Recorder) RecordTransaction(f func(tx any) error) error {
	rollBack := r.Savepoint()
	err := f(r.Tx)
	if err != nil {
		rollBack()
	}
	return err
}
