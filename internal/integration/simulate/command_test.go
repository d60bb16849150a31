package simulate_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/eventually"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

// The handler recovers, and every key becomes due, while a slow command is under way.
func TestCommandHoldsItsKeysUntilItEnds(t *testing.T) {
	for verb, done := range map[string]string{"discard": "discarded", "park": "parked"} {
		t.Run(verb, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				w.UseKafka()
				store := w.Single()
				var fixed atomic.Bool
				w.Before = func(context.Context, string, string) error {
					if fixed.Load() {
						return nil
					}
					return errors.New("broken")
				}
				keys := []uuid.UUID{uuid.New(), uuid.New()}
				post := func(key uuid.UUID) {
					w.Must(store.Transact(w.Context(), func(tx *sql.Tx) error {
						_, err := store.EnqueueChargeCreatedV1(w.Context(), tx,
							events.ChargeCreatedV1{ChargeID: key})
						return err
					}))
				}
				for n := range 100 {
					post(keys[n%2])
				}
				w.Start()
				eventually.Equal(w, "waiting messages",
					func() int { return store.Int("SELECT count(*) FROM inbox_dead") }, 100)

				var command sync.WaitGroup
				command.Go(func() {
					line := fmt.Sprint("inbox ", verb, " --waiting --all --rate 1")
					w.Command(operate.ExitOK, line+" --write --reason test").
						Has("100 .*messages were " + done)
				})
				simulate.Pass(3 * time.Second)
				fixed.Store(true)
				store.Exec("UPDATE inbox_hold SET due_at = 0")
				command.Wait()
				w.Want("effects", store.Int("SELECT count(*) FROM effect"), 0)

				post(keys[1])
				simulate.Pass(15 * time.Second)
				w.Want("effects after the command", store.Int("SELECT count(*) FROM effect"), 1)
			})
		})
	}
}
