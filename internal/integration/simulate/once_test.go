//go:build servers

package simulate_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// onEachLayout runs a test on both transports, with one store and with several.
func onEachLayout(t *testing.T, test func(*simulate.World, *simulate.Store)) {
	for _, name := range []string{"local", "kafka", "stores"} {
		t.Run(name, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				if name != "local" {
					w.UseKafka()
				}
				if name == "stores" {
					test(w, w.Add("a", "b")[1])
				} else {
					test(w, w.Single())
				}
			})
		})
	}
}

func TestRunOnceDoesOnlyTheDueWork(t *testing.T) {
	onEachLayout(t, func(w *simulate.World, store *simulate.Store) {
		due := []string{store.Event(), store.Event(), store.Job(1)}
		later := []string{store.Event(outbox.After(time.Hour)), store.Job(2, jobs.After(time.Hour))}
		w.Command(operate.ExitOK, "run --once")
		for _, label := range due {
			w.Want(label, store.Applied(label), 1)
		}
		w.Want("effects", store.Int("SELECT count(*) FROM effect"), len(due))

		simulate.Pass(25 * time.Hour)
		w.Command(operate.ExitOK, "run --once")
		for _, label := range append(later, "tick") {
			w.Want(label, store.Applied(label), 1)
		}
	})
}

func TestRunOnceReportsTheWorkThatItsTimeLimitLeaves(t *testing.T) {
	onEachLayout(t, func(w *simulate.World, store *simulate.Store) {
		w.Before = func(ctx context.Context, _, _ string) error {
			return simulate.Sleep(ctx, 30*time.Second)
		}
		job := store.Job(1)
		w.Command(operate.ExitProblems, "run --once --time-limit 5s")
		w.Want("effects", store.Applied(job), 0)
		w.Command(operate.ExitOK, "run --once")
		w.Want("effects of the next run", store.Applied(job), 1)
	})
}

func TestRunOnceLeavesAFailedEventToTheNextRun(t *testing.T) {
	onEachLayout(t, func(w *simulate.World, store *simulate.Store) {
		w.Before = func(context.Context, string, string) error { return errors.New("broken") }
		event := store.Event()
		w.Command(operate.ExitProblems, "run --once")
		w.Before = nil
		simulate.Pass(time.Hour)
		w.Command(operate.ExitOK, "run --once")
		w.Want("effects", store.Applied(event), 1)
	})
}

func TestRunOnceEndsWhileAnEventWaitsForItsKey(t *testing.T) {
	const (
		moved = "UPDATE outbox SET topic = 'other' WHERE seq = 2"
		died  = "UPDATE outbox SET available_at = 9223372036854775807, died_at = 1, " +
			"last_error = 'refused' WHERE seq = 1"
	)
	for name, changes := range map[string][]string{
		"beside a failed event of another topic": {moved},
		"behind a dead letter":                   {died},
		"beside a dead letter of another topic":  {moved, died},
	} {
		t.Run(name, func(t *testing.T) {
			simulate.Test(t, func(w *simulate.World) {
				store := w.Single()
				w.Before = func(context.Context, string, string) error { return errors.New("no") }
				store.Event()
				store.Event()
				store.Exec("UPDATE outbox SET shard = 0, key = 'shared'")
				for _, change := range changes {
					store.Exec(change)
				}

				limit := time.Now().Add(time.Minute)
				w.Command(operate.ExitProblems, "run --once --time-limit 1m")
				w.Want("ended before its time limit", time.Now().Before(limit), true)
			})
		})
	}
}

func TestRunOnceIgnoresPausedWork(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		w.UseKafka()
		store := w.Single()
		w.Command(operate.ExitOK, "jobs pause chores --write --reason test")
		w.Command(operate.ExitOK, "inbox pause capturer --write --reason test")
		store.Job(1)
		store.Event()
		w.Command(operate.ExitOK, "run --once")
		w.Want("effects", store.Int("SELECT count(*) FROM effect"), 0)
	})
}
