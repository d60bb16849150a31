package jobs

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// restartedDB works again, but the connection that the keeper had before the outage does not.
type restartedDB struct {
	leaseDB
	useOld func(context.Context) error // nil once that connection has been reserved
}

func (d *restartedDB) Reserve(ctx context.Context) (jobstore.Reserved, error) {
	conn, err := d.leaseDB.Reserve(ctx)
	if useOld := d.useOld; useOld != nil {
		d.useOld = nil
		conn.Run = func(ctx context.Context, _ func(jobstore.Statements) error) error {
			return useOld(ctx)
		}
	}
	return conn, err
}

// With a real server, the runner's other statements usually notice the outage before the keeper.
func TestKeepersConnectionAloneExcusesAJobWithoutATransaction(t *testing.T) {
	failures := map[string]error{
		"an error of the network": io.ErrUnexpectedEOF,
		"a refused connection":    handlertx.WithCause(errors.New("refused"), fault.Down),
	}
	for state, c := range map[string]struct {
		useOld func(context.Context) error
		want   Stats
	}{
		"intact": {nil, Stats{Dead: 1}},
		"cut":    {func(context.Context) error { return io.EOF }, Stats{Released: 1}},
		"silent": {
			func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, Stats{Released: 1},
		},
	} {
		for name, failure := range failures {
			synctest.Test(t, func(t *testing.T) {
				got := failLastAttempt(t, &restartedDB{useOld: c.useOld}, failure)
				if got != c.want {
					t.Errorf("%s, and the connection is %s: got %+v, want %+v",
						name, state, got, c.want)
				}
			})
		}
	}
}

// failLastAttempt has only a keeper run a job that has no transaction, and returns the outcome.
func failLastAttempt(t *testing.T, db jobstore.DB, failure error) Stats {
	c := Config{Logger: slog.New(slog.DiscardHandler), MaxAttempts: 1}
	store := &parts.Store{Instance: eventstore.NewInstance()}
	r := &Runner{store: store, db: db, config: c.withDefaults()}
	q := newQueue(r, Queue{Routes: []Route{{
		Type: &Type{Name: "call", Version: 1, Args: noArgs{}},
		Run:  func(context.Context, *Attempt, Args) error { return failure },
	}}})
	r.queues = []*queue{q}
	r.tracker.off.Store(true) // the database has no table for it

	k := startKeeper(t.Context(), r)
	t.Cleanup(func() { k.stop(); time.Sleep(time.Minute) })
	job := jobstore.Claimed{Type: "call@1", Payload: []byte("{}"), Attempts: 1}
	k.startAttempts(q, []jobstore.Claimed{job}, time.Now(), false)
	time.Sleep(time.Minute)
	return r.Stats()
}
