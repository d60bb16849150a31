package multistore

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	// writeTestInterval is the least time between two tests of whether a store accepts writes.
	writeTestInterval = 20 * time.Second
	// writeTestTimeout is short because the test may wait for SQLite's write lock.
	writeTestTimeout = 2 * time.Second
)

func refusesWrites(err error) bool {
	return handlertx.IsReadOnly(err) ||
		err != nil && strings.Contains(err.Error(), "attempt to write a readonly database")
}

// requestWriteTest asks for a call of testWrite soon, unless there has just been one. The poller
// only reads, so it would not notice a database that has become read-only.
func (st *Store) requestWriteTest() {
	if !st.writeTested.within(writeTestInterval) && !st.needsWriteTest.Swap(true) {
		waits.Signal(st.maintenance)
	}
}

// testWrite deletes a row that does not exist. It returns an error only if the database is
// read-only, since a process's role need not have the right to delete that row.
func (st *Store) testWrite(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writeTestTimeout)
	defer cancel()
	if reports := st.Handle.Store.Processes; reports != nil {
		if err := reports.SaveProcess(ctx, eventstore.Process{ID: uuid.Max}); refusesWrites(err) {
			return err
		}
	}
	return nil
}

// startWriteTest runs a requested test in the background, and fails the store if it is read-only.
func (st *Store) startWriteTest(ctx context.Context, m *maintenancePlan) {
	if !st.needsWriteTest.Swap(false) {
		return
	}
	st.writeTested.mark()
	m.running.Go(func() {
		if err := st.testWrite(ctx); err != nil {
			st.Fail(err)
		}
	})
}
