package presence

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// reports maps each report to the time when it was saved.
type reports struct {
	sync.Map
	down     atomic.Bool
	instance *eventstore.Instance
}

func (r *reports) SaveProcess(_ context.Context, p eventstore.Process) error {
	if r.down.Load() {
		return errors.New("connection refused")
	}
	r.Store(p, time.Now())
	return nil
}

func (r *reports) ListProcesses(context.Context) (all []eventstore.Process, _ error) {
	if r.down.Load() {
		return nil, errors.New("connection refused")
	}
	for key, saved := range r.Range {
		p := key.(eventstore.Process)
		p.Age = time.Since(saved.(time.Time))
		all = append(all, p)
	}
	return all, nil
}

type inbox struct {
	name   string
	events []string
	store  *reports
}

func (i inbox) Member() any {
	store := &parts.Store{Instance: i.store.instance, Processes: i.store}
	return Member{Name: i.name, Events: i.events, Store: store}
}

func TestEventWaitsOnlyWhileAnotherReplicaHasItsConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &reports{instance: eventstore.NewInstance()}
		stock := inbox{"stock", []string{"paid", "placed"}, store}
		mail := inbox{"mail", []string{Foreign, "placed"}, store}
		old, next := NewRoster("", []inbox{stock}), NewRoster("", []inbox{stock, mail})
		expect := func(r *Roster, m outbox.Message, want error) {
			t.Helper()
			if err := r.Check(t.Context(), &m); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
		placed := outbox.Message{Type: "placed"}
		expect(old, placed, nil)
		expect(next, placed, nil)
		expect(old, placed, ErrIncomplete)
		expect(old, outbox.Message{Attributes: map[string]string{}}, ErrIncomplete)
		expect(old, outbox.Message{Type: "paid"}, nil)
		expect(old, outbox.Message{Type: "placed", OnlyFor: "stock"}, nil)
		expect(NewRoster("", []inbox{{"audit", []string{"placed"}, store}}), placed, nil)

		ctx, rollBack := context.WithCancel(t.Context())
		go next.Run(ctx)
		for range 200 { // the new replica is idle, and the database keeps crashing
			time.Sleep(11 * time.Second)
			expect(old, placed, ErrIncomplete)
			store.Clear()
			time.Sleep(viewAge)
			expect(old, placed, ErrIncomplete)
		}
		rollBack()
		time.Sleep(lease)
		expect(old, placed, nil)
	})
}

func TestAnnouncementOutlastsALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, placed := &reports{instance: eventstore.NewInstance()},
			&outbox.Message{Type: "placed"}
		stock, mail := inbox{"stock", nil, store}, inbox{"mail", []string{"placed"}, store}
		old := NewRoster("", []inbox{stock})
		if err := NewRoster("", []inbox{stock, mail}).Check(t.Context(), placed); err != nil {
			t.Fatal(err)
		}
		go old.Run(t.Context())
		time.Sleep(time.Second)
		store.down.Store(true)
		store.Clear()
		time.Sleep(time.Hour)
		store.down.Store(false)
		if err := old.Check(t.Context(), placed); !errors.Is(err, ErrIncomplete) {
			t.Errorf("before the new replica has reconnected: got %v, want a refusal", err)
		}
		time.Sleep(lease + interval)
		if err := old.Check(t.Context(), placed); err != nil {
			t.Errorf("the new replica has not returned: %v", err)
		}
	})
}
