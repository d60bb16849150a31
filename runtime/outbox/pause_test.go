package outbox

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/doorbell"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// pausing is a pause with bells to ring, and how long it waits.
type pausing struct {
	pause
	bell, rings *doorbell.Mailbox
	progress    chan struct{}
}

func newPausing() *pausing {
	a := newAnnouncements()
	a.setShards([]int32{1})
	p := &pausing{bell: a.local.Mailbox, rings: a.remote.Mailbox, progress: make(chan struct{}, 1)}
	p.pause = pause{poll: minPoll, maxPoll: time.Second, announced: a, progress: p.progress}
	return p
}

var anything = doorbell.Wakeup{Any: true}

func (p *pausing) waits(t *testing.T) time.Duration {
	began := time.Now()
	p.wait(t.Context())
	return time.Since(began)
}

// reads counts the reads that find nothing until there is a pause.
func (p *pausing) reads() (n int) {
	for n = 1; p.again(); n++ {
	}
	return n
}

func TestPausesGrowUpToThePollInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPausing()
		for want := minPoll; want < time.Second; want *= 2 {
			if got := p.waits(t); got != want || p.reads() != 1 {
				t.Fatalf("got a pause of %v, want %v and one read behind it", got, want)
			}
		}
		if got := p.waits(t); got != time.Second {
			t.Fatalf("got a pause of %v, want a second", got)
		}
		p.found()
		if got := p.waits(t); got != minPoll {
			t.Fatalf("got a pause of %v after something was found, want %v", got, minPoll)
		}
	})
}

func TestAnIsolatedWakeUpIsFollowedByAFewReadsWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, channel := range []func(*pausing) *doorbell.Mailbox{
			func(p *pausing) *doorbell.Mailbox { return p.bell },
			func(p *pausing) *doorbell.Mailbox { return p.rings },
		} {
			p := newPausing()
			p.poll = time.Second
			time.AfterFunc(100*time.Millisecond, func() { channel(p).Put(anything) })
			if got := p.waits(t); got != 100*time.Millisecond {
				t.Fatalf("got a pause of %v, want it to end with the ring", got)
			}
			if got := p.reads(); got != spinReads {
				t.Fatalf("got %d reads, want %d", got, spinReads)
			}
			if got := p.waits(t); got != minPoll {
				t.Fatalf("got a pause of %v behind them, want %v", got, minPoll)
			}
			if got := p.reads(); got != 1 {
				t.Fatalf("got %d reads, want one", got)
			}
		}
	})
}

func TestWakeUpsInQuickSuccessionKeepReadsAtADistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPausing()
		go func() {
			for range 10_000 { // for one second
				p.bell.Put(anything)
				time.Sleep(100 * time.Microsecond)
			}
		}()
		reads, began := 0, time.Now()
		for time.Since(began) < time.Second {
			p.wait(t.Context())
			reads += p.reads()
		}
		if limit := int(time.Second/minPoll) + spinReads; reads > limit {
			t.Errorf("got %d reads in a second, want %d at most", reads, limit)
		}
	})
}

// TestAWakeUpDuringTheReadsIsNotIsolated is about a wake-up that waits in its channel until the
// reads have ended.
func TestAWakeUpDuringTheReadsIsNotIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPausing()
		p.bell.Put(anything)
		p.wait(t.Context())
		time.Sleep(3 * time.Millisecond) // as long as the reads take
		p.bell.Put(anything)
		p.reads()
		if got := p.waits(t); got != minPoll {
			t.Fatalf("got a pause of %v, want %v", got, minPoll)
		}
		if got := p.reads(); got != 1 {
			t.Fatalf("got %d reads, want one", got)
		}
	})
}

func TestProgressEndsAPauseAfterTheLeastDistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPausing()
		p.poll = time.Second
		p.progress <- struct{}{}
		if got := p.waits(t); got != minPoll {
			t.Fatalf("got a pause of %v, want %v", got, minPoll)
		}
	})
}

func TestCommittedEventsCauseOneReadOfTheirOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPausing()
		p.poll = time.Second
		p.bell.Put(doorbell.Wakeup{Shards: []int32{2}, Queues: []string{"mail"}})
		time.AfterFunc(time.Second/10, func() { p.rings.Put(doorbell.Wakeup{Shards: []int32{1}}) })
		if got, reads := p.waits(t), p.reads(); got != time.Second/10 || reads != 1 {
			t.Fatalf("got a pause of %v and %d reads, want one read at the wake-up", got, reads)
		}
		read := []eventstore.Item{{Shard: 1}}
		if first, second := p.announced.read(read), p.announced.read(read); !first || second {
			t.Fatalf("announced: got %v and %v, want only the first read", first, second)
		}
		if got := p.waits(t); got != time.Second {
			t.Fatalf("got a pause of %v after the read, want a second", got)
		}
	})
}

func TestExpectedEventsAreSoughtUntilSeenOrExpired(t *testing.T) {
	for _, seenAfter := range []time.Duration{4 * minPoll, 1024 * minPoll} {
		synctest.Test(t, func(t *testing.T) {
			p, id := newPausing(), ID{1}
			p.poll = time.Second
			p.bell.Put(doorbell.Wakeup{Expected: []doorbell.Event{{Shard: 1, ID: id}}})
			for age := time.Duration(0); age < seenAfter; {
				got := p.waits(t)
				if got != max(age, minPoll) || p.reads() != 1 {
					t.Fatalf("got a pause of %v at the age of %v", got, age)
				}
				age += got
			}
			if seenAfter < p.maxPoll {
				p.announced.read([]eventstore.Item{{ID: id}})
			}
			if got := p.waits(t); got != time.Second {
				t.Fatalf("got a pause of %v in the end, want a second", got)
			}
		})
	}
}
