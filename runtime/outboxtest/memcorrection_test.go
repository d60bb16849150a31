package outboxtest_test

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// limited is an event with its own number of attempts.
type limited struct {
	outboxtest.Event
	attempts int
}

func (e limited) EventType() outbox.EventType {
	t := e.Event.EventType()
	t.Retry.MaxAttempts = e.attempts
	return t
}

func TestDelayedOriginalDoesNotReplaceItsCorrection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := outboxtest.NewMemStore(1)
		relay, err := outbox.NewRelay(store, &outboxtest.FaultyPublisher{
			Decide: func(*outbox.Message) outboxtest.Fault { return outboxtest.RefuseForGood },
		}, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		// The correction forwards a header, which must not make it seem older.
		for i, option := range []outbox.EnqueueOption{
			outbox.After(90 * time.Minute),
			outbox.WithHeader("outbox-enqueued-us", "0000000000000001"),
		} {
			event := outboxtest.Event{Entity: []string{"original", "corrected"}[i]}
			tx := store.Begin()
			_, err := tx.Enqueue(t.Context(), []outbox.Event{event},
				outbox.WithID(outbox.ID{1}), option)
			commitErr := tx.Commit()
			_, runErr := relay.RunOnce(t.Context())
			if err := errors.Join(err, commitErr, runErr); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour) // simulated
		}
		if _, err := relay.RunOnce(t.Context()); err != nil || relay.Stats().Dead != 2 {
			t.Fatalf("got %+v, %v, want both events to die", relay.Stats(), err)
		}
		got, err := store.ListDeadLetters(t.Context(), storage.ListDeadLettersParams{Limit: 9})
		if err != nil || len(got.DeadLetters) != 1 || got.DeadLetters[0].Key != "corrected" {
			t.Errorf("got %+v, %v, want only the correction", got.DeadLetters, err)
		}
	})
}

func TestCorrectionReplacesTheDeadLetterWithItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := outboxtest.NewMemStore(1)
		relay, err := outbox.NewRelay(store, &outboxtest.FaultyPublisher{
			Decide: func(*outbox.Message) outboxtest.Fault { return outboxtest.RefuseForGood },
		}, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		// The correction has other settings, and an earlier time because it was due in the past.
		for i, key := range []string{"original", "corrected"} {
			event := limited{outboxtest.Event{Entity: key}, i + 1}
			tx := store.Begin()
			_, err := tx.Enqueue(t.Context(), []outbox.Event{event}, outbox.WithID(outbox.ID{1}),
				outbox.At(time.Now().Add(time.Duration(-i)*time.Hour)))
			commitErr := tx.Commit()
			_, runErr := relay.RunOnce(t.Context())
			if err := errors.Join(err, commitErr, runErr); err != nil {
				t.Fatal(err)
			}
		}
		got, err := store.ListDeadLetters(t.Context(), storage.ListDeadLettersParams{Limit: 9})
		if err != nil || len(got.DeadLetters) != 1 || got.DeadLetters[0].Key != "corrected" {
			t.Errorf("got %+v, %v, want only the correction", got.DeadLetters, err)
		}
	})
}

func TestCorrectionInAnEarlierTransactionReplacesADelayedOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := outboxtest.NewMemStore(1)
		relay, err := outbox.NewRelay(store, &outboxtest.FaultyPublisher{
			Decide: func(*outbox.Message) outboxtest.Fault { return outboxtest.RefuseForGood },
		}, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		send := func(tx *outboxtest.MemTx, key string, delay time.Duration) {
			_, err := tx.Enqueue(t.Context(), []outbox.Event{outboxtest.Event{Entity: key}},
				outbox.WithID(outbox.ID{1}), outbox.After(delay))
			commitErr := tx.Commit()
			time.Sleep(time.Hour) // simulated
			_, runErr := relay.RunOnce(t.Context())
			if err := errors.Join(err, commitErr, runErr); err != nil {
				t.Fatal(err)
			}
		}
		early := store.Begin()
		time.Sleep(time.Hour) // simulated
		send(store.Begin(), "original", 90*time.Minute)
		send(early, "corrected", 0)
		if _, err := relay.RunOnce(t.Context()); err != nil || relay.Stats().Dead != 2 {
			t.Fatalf("got %+v, %v, want both events to die", relay.Stats(), err)
		}
		got, err := store.ListDeadLetters(t.Context(), storage.ListDeadLettersParams{Limit: 9})
		if err != nil || len(got.DeadLetters) != 1 || got.DeadLetters[0].Key != "corrected" {
			t.Errorf("got %+v, %v, want only the correction", got.DeadLetters, err)
		}
	})
}
