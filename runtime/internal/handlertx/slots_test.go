package handlertx

import (
	"context"
	"database/sql"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/env"
	"github.com/outboxgen/outboxgen/runtime/internal/shared"
	"github.com/outboxgen/outboxgen/runtime/internal/workshare"
	"github.com/outboxgen/outboxgen/runtime/jobs/jobstore"
)

func slots(size, declared int, seen ...string) *Slots {
	s := NewSlots(func() int { return size })
	s.Declare(declared)
	for _, name := range seen {
		s.Busy(name)
	}
	return s
}

func fill(s *Slots, name string) (n int) {
	for s.TryTake(name) {
		n++
	}
	return n
}

func TestOwnerLeavesSlotsForOthers(t *testing.T) {
	for name, c := range map[string]struct {
		slots *Slots
		want  int
	}{
		"sole owner":       {slots(9, 1), 9},
		"unseen owners":    {slots(9, 5), 8},
		"idle owners":      {slots(9, 3, "a", "b"), 7},
		"many idle owners": {slots(9, 6, "a", "b", "c", "d", "e"), 6},
		"two slots":        {slots(2, 2), 1},
		"one connection":   {slots(0, 2), 1},
		"unlimited pool":   {NewSlots(func() int { return PoolSize(new(sql.DB)) - 1 }), 63},
	} {
		if got := fill(c.slots, Jobs); got != c.want {
			t.Errorf("%s: jobs took %d slots, want %d", name, got, c.want)
		}
	}
}

func TestConsumersTogetherLeaveASlotForEndpoints(t *testing.T) {
	s := slots(4, 6, Endpoints)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		s.TryTake(name)
	}
	if !s.TryTake(Endpoints) {
		t.Error("the consumers took every slot")
	}
}

func TestQueueLeavesSlotsForOtherQueues(t *testing.T) {
	for _, c := range []struct {
		running        []string
		declared, want int
	}{{[]string{"a"}, 1, 9}, {[]string{"a"}, 5, 8}, {[]string{"a", "b", "c"}, 3, 7}} {
		s := slots(9, 1)
		s.declareQueues(jobstore.Queues{Running: c.running, Declared: c.declared})
		if got := fill(s, Jobs+"a"); got != c.want {
			t.Errorf("%+v: the queue took %d slots", c, got)
		}
	}
}

func TestSlowQueuesLeaveASlotForTheLastQueue(t *testing.T) {
	for size, names := range map[int][]string{
		2: {"a", "b"}, 3: {"a", "b", "c"}, 7: {"a", "b", "c", "d", "e"},
	} {
		s := slots(size, 1)
		s.declareQueues(jobstore.Queues{Running: names, Declared: len(names)})
		for _, name := range names {
			if fill(s, Jobs+name) == 0 {
				t.Errorf("queue %s got none of %d slots", name, size)
			}
		}
	}
}

func TestQueuesTogetherLeaveASlotForEndpoints(t *testing.T) {
	s := slots(4, 2, Endpoints)
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		s.TryTake(Jobs + name)
	}
	if !s.TryTake(Endpoints) {
		t.Error("the queues took every slot")
	}
}

func TestFreedSlotGoesToTheOwnerWithFewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, served := slots(6, 2), make(chan string, 2)
		fill(s, Jobs)
		fill(s, Endpoints)
		ctx, cancel := context.WithCancel(t.Context())
		for _, name := range []string{Jobs, Endpoints} {
			go func() {
				if s.Take(ctx, name) == nil {
					served <- name
				}
			}()
			synctest.Wait()
		}
		s.Release(Jobs)
		if got := <-served; got != Endpoints {
			t.Errorf("got %s, want %s", got, Endpoints)
		}
		cancel()
		synctest.Wait()
		if s.Release(Jobs); fill(s, "") != 1 {
			t.Error("a cancelled waiter kept a slot")
		}
	})
}

func TestWaiterGetsATransactionThatAnotherStoreHasFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		common := &shared.Resources{Transactions: workshare.NewWorkers(4)}
		ctx := env.With(t.Context(), env.Env{Shared: common})
		busy, slow := slots(8, 1), slots(8, 1)
		for _, s := range []*Slots{busy, busy, busy, slow} {
			if err := s.Take(ctx, "a"); err != nil {
				t.Fatal(err)
			}
		}
		served := make(chan error, 2)
		for range cap(served) {
			go func() { served <- slow.Take(ctx, "a") }()
		}
		time.Sleep(time.Minute) // on the fake clock
		if len(served) > 0 {
			t.Fatal("the stores exceeded their common limit")
		}
		for range 3 {
			busy.Release("a")
		}
		time.Sleep(time.Minute)
		if len(served) != cap(served) {
			t.Errorf("%d of %d waiters got a slot while their store's slow transaction ran",
				len(served), cap(served))
		}
	})
}

func TestIdleLimitEndsSoonAfterTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for d := time.Millisecond; d < 100*time.Hour; d += d / 3 {
			got := IdleUntil(time.Now().Add(d))
			if got < d+time.Second || got > d+d/16+3*time.Second {
				t.Errorf("got %v for %v", got, d)
			}
		}
	})
}

func TestHangingRetriesLeaveSlotsForNewMessages(t *testing.T) {
	s := slots(6, 3, "a", "b", "c")
	var got [4]int
	for n, o := range []Options{{Owner: "a", Retry: true}, {Owner: "b", Retry: true},
		{Owner: "c", Retry: true}, {Owner: "a"}} {
		got[n] = fill(s, SlotOwner(o))
	}
	if want := [4]int{3, 1, 0, 1}; got != want {
		t.Errorf("the owners took %v slots, want %v", got, want)
	}
	if got := fill(slots(16, 1, "a"), "a"+retries); got != 14 {
		t.Errorf("the retries of the only consumer took %d of 16 slots, want 14", got)
	}
	s = slots(16, 2, "a")
	fill(s, "a"+retries)
	if !s.TryTake("b" + retries) {
		t.Error("one consumer's retries left no slot for those of a consumer that appeared later")
	}
	if !slots(1, 2, "a").TryTake("a" + retries) {
		t.Error("a retry cannot use the only slot")
	}
}
