package ledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// The model calls begin and finish itself. These tests run workers, so that a lost wake-up shows.

// staffed starts workers that publish the items with the given function.
func staffed(
	t *testing.T, c Config, items []eventstore.Item, publish func(*Event) Outcome,
) *Ledger {
	l := New(c)
	var workers sync.WaitGroup
	l.StaffWith(func() {
		workers.Go(func() {
			var outcomes []Outcome
			for a := l.Next(nil, nil); a != nil; a = l.Next(a, outcomes) {
				outcomes = []Outcome{publish(a.Events[0])}
			}
		})
	})
	t.Cleanup(func() {
		l.Drain()
		workers.Wait()
	})
	l.Own([]eventstore.Ownership{{Shard: 0}}, 0, 0)
	p, _ := l.Plan(time.Now())
	l.Accept(p, eventstore.ReadResult{Items: items}, nil)
	return l
}

// neglected returns the topics that could begin an attempt, with the number of attempts so far.
func (l *Ledger) neglected() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.workers-l.idleWorkers >= l.staff(now) {
		return nil
	}
	for name, t := range l.topics {
		if t.mayStart(now, l.share) && slices.ContainsFunc(t.ready, t.offers) {
			all = append(all, fmt.Sprint(name, " after ", t.history.started, " attempts"))
		}
	}
	return all
}

func TestWorkersAttendToEveryTopicThatMayBeTried(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testStaff(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func testStaff(t *testing.T, r *rand.Rand) {
	c := testConfig
	c.Workers = 1 << r.IntN(7)
	topics := 1 + r.IntN(3)
	items := make([]eventstore.Item, 300)
	for n := range items {
		items[n] = item(int64(n+1), fmt.Sprint(n), fmt.Sprint("topic ", r.IntN(topics)))
	}
	// Each topic answers in another way every few events.
	type phase struct {
		took   time.Duration
		result Result
	}
	phases, length := map[string][]phase{}, 1+r.Int64N(100)
	for n := range topics {
		for range len(items) + 1 {
			name := fmt.Sprint("topic ", n)
			phases[name] = append(phases[name], phase{
				[]time.Duration{0, time.Millisecond, time.Second, 10 * time.Second}[r.IntN(4)],
				[]Result{Acknowledged, Acknowledged, Refused, Unreachable}[r.IntN(4)],
			})
		}
	}
	l := staffed(t, c, items, func(e *Event) Outcome {
		p := phases[e.Topic][e.Seq/length]
		time.Sleep(p.took)
		return Outcome{Result: p.result, Err: errors.New("the reason for any failure")}
	})
	var before []string
	for range 100 {
		time.Sleep(2 * silence)
		synctest.Wait()
		now := l.neglected()
		for _, topic := range now {
			if slices.Contains(before, topic) {
				t.Fatalf("with %d workers, none has come for %s", c.Workers, topic)
			}
		}
		before = now
	}
}

// Workers that were hired during a silence leave when their attempts end. The last of them must
// pass on the topic, or its events stay in memory and are never read again.
func TestBacklogContinuesAfterASlowSpell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		items := make([]eventstore.Item, 300)
		for n := range items {
			items[n] = item(int64(n+1), fmt.Sprint(n), "orders")
		}
		began := time.Now()
		l := staffed(t, testConfig, items, func(e *Event) Outcome {
			if e.Seq > 1 {
				time.Sleep(time.Until(began.Add(2 * time.Second)))
			}
			return Outcome{Result: Acknowledged}
		})
		time.Sleep(time.Minute)
		if got := len(l.Unsettled()); got != len(items) {
			t.Errorf("%d events were published, want %d", got, len(items))
		}
	})
}

// The breaker's timer may fire while the only worker is still logging that the breaker has opened.
func TestTopicIsProbedAfterASlowReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig
		c.Workers = 1
		c.Report = func(TopicChange) { time.Sleep(2 * breakerMin) }
		items := make([]eventstore.Item, breakerThreshold+breakerWaiting)
		for n := range items {
			items[n] = item(int64(n+1), fmt.Sprint(n), "orders")
		}
		l := staffed(t, c, items, func(e *Event) Outcome {
			if e.Seq <= breakerThreshold {
				time.Sleep(2 * silence) // so that the timers of earlier attempts have fired
				return Outcome{Result: Unreachable, Err: errors.New("no connection")}
			}
			return Outcome{Result: Acknowledged}
		})
		time.Sleep(time.Minute)
		if got := len(l.Unsettled()); got != len(items) {
			t.Errorf("%d events were tried, want %d", got, len(items))
		}
	})
}

func TestKeysThatHangLeaveTrialsToOtherKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig
		c.Workers = 64
		const hanging = 7
		var items []eventstore.Item
		for n := range int64(hanging + 1) {
			items = append(items, item(n+1, fmt.Sprint(n), "topic"))
		}
		published := make(chan struct{})
		staffed(t, c, items, func(e *Event) Outcome {
			if e.Seq > hanging {
				close(published)
			}
			select {
			case <-published:
			case <-time.After(time.Minute):
				t.Errorf("event %d has kept the healthy key waiting", e.Seq)
			}
			return Outcome{Result: Acknowledged}
		})
		<-published
	})
}

func TestWorkersThatReplacedOthersLeaveOnceTheTopicAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testConfig
		c.Workers = 1
		items := []eventstore.Item{item(1, "a", "slow"), item(2, "b", "quick")}
		l := staffed(t, c, items, func(e *Event) Outcome {
			if e.Topic == "slow" {
				time.Sleep(time.Minute)
			}
			return acknowledged
		})

		time.Sleep(2 * silence)
		synctest.Wait()
		if got := len(l.Unsettled()); got != 1 {
			t.Errorf("%d events were published beside the slow topic, want 1", got)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if l.workers != c.Workers {
			t.Errorf("%d workers are left, want %d", l.workers, c.Workers)
		}
	})
}
