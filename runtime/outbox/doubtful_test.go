package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// refusingTopic is a relay with default settings, whose publisher refuses some events.
type refusingTopic struct {
	*outbox.Relay
	t      *testing.T
	store  *memstore.Store
	answer func(key string) error
}

func (r *refusingTopic) Publish(_ context.Context, m *outbox.Message) error {
	return r.answer(m.Key)
}

func startRefusing(t *testing.T, answer func(key string) error) *refusingTopic {
	r := &refusingTopic{t: t, store: memstore.New(16), answer: answer}
	var err error
	r.Relay, err = outbox.NewRelay(r.store, r, outbox.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	servicetest.Go(t, r.Run)
	return r
}

func (r *refusingTopic) enqueue(keys ...string) {
	var events []outbox.Event
	for _, key := range keys {
		events = append(events, outboxtest.Event{Entity: key})
	}
	tx := r.store.Begin()
	_, err := tx.Enqueue(r.t.Context(), events)
	if err := errors.Join(err, tx.Commit()); err != nil {
		r.t.Fatal(err)
	}
}

func TestRefusalsOfAWholeTopicAreAnOutage(t *testing.T) {
	refused, invalid := outboxtest.ErrRefused, outbox.Permanent(outboxtest.ErrRefused)
	for name, c := range map[string]struct {
		err  error
		keys string
		dead int
	}{
		"doubtful":             {outbox.Doubtful(refused), "abcdeabcde", 0},
		"doubtful and alone":   {outbox.Doubtful(refused), "a", 0},
		"all invalid":          {outbox.Doubtful(invalid), "abcdeabcde", 0},
		"invalid and alone":    {outbox.Doubtful(invalid), "a", 0},
		"invalid on one key":   {outbox.Doubtful(invalid), "aaa", 0},
		"explicitly permanent": {invalid, "abcde", 5},
		"unmarked":             {refused, "abcde", 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(time.Hour)
			r := startRefusing(t, func(string) error {
				if time.Now().Before(end) {
					return c.err
				}
				return nil
			})
			r.enqueue(strings.Split(c.keys, "")...)
			time.Sleep(time.Hour + 2*time.Minute)
			if s := r.Stats(); int(s.Dead) != c.dead || int(s.Published) != len(c.keys)-c.dead {
				t.Errorf("%s: got %+v, want %d dead and the rest published", name, s, c.dead)
			}
		})
	}
}

func TestLoneDoubtfulEventKeepsItsAlertFiringUntilOthersPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRefusing(t, func(key string) error {
			if key == "bad" {
				return outbox.Doubtful(outboxtest.ErrRefused)
			}
			return nil
		})
		r.enqueue("bad")
		for range 15 {
			before := r.Stats().Retried
			time.Sleep(4 * time.Minute) // the window of OutboxPublishFailures
			if r.Stats().Retried == before {
				t.Fatal("no retry was counted")
			}
		}
		for range 90 {
			r.enqueue("good")
			time.Sleep(time.Minute)
		}
		if got := r.Stats().Dead; got != 1 {
			t.Errorf("got %d dead letters, want 1", got)
		}
	})
}

func TestInvalidEventDiesOnceItsTopicAcceptsAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRefusing(t, func(key string) error {
			if key == "bad" {
				return outbox.Doubtful(outbox.Permanent(outboxtest.ErrRefused))
			}
			return nil
		})
		r.enqueue("bad")
		time.Sleep(10 * time.Minute)
		r.enqueue("good")
		time.Sleep(3 * time.Minute)
		if s := r.Stats(); s.Dead != 1 || s.Published != 1 {
			t.Errorf("got %+v, want one dead letter and one published event", s)
		}
	})
}
