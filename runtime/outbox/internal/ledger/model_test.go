package ledger

import (
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"pgregory.net/rapid"
)

const (
	modelShards      = 2
	modelMaxAttempts = 4
)

type modelRow struct {
	eventstore.Item
	xid       uint64
	committed bool
	tried     bool // it has a time for its next attempt
	due       bool // which has come
	blocking  bool // it is a dead letter that holds its key

	issued  time.Time // when its INSERT began
	written bool      // a dirty read sees it
	slow    bool      // its producer has reported the INSERT
}

type model struct {
	t *rapid.T
	// The database.
	seq   int64
	xid   uint64
	ended uint64            // the highest that has ended
	open  map[uint64]string // transaction → the key it has locked
	rows  []*modelRow       // by seq
	fence int64
	batch int // events of one attempt at most
	// laneLimit replaces the ledger's, which the model's few events would not reach.
	laneLimit int
	// together says that shards are read together, as SQLite's store does.
	together bool
	// innodb selects the watermark of MySQL instead of PostgreSQL's.
	innodb bool
	// statuses makes most reads return a status, as PostgreSQL's do.
	statuses bool
	// unlocked says that transactions take no locks.
	unlocked bool
	// tenants are drawn for each event. The empty one is ordered with all.
	tenants []string
	// healthy is a topic that the broker always acknowledges, or "".
	healthy string
	keys    map[int64]ordering.Key
	failed  map[string]bool // the topics in which an event has failed
	// The relay.
	ledger    *Ledger
	now       time.Time
	script    []func()   // what the reader does next
	with      []*Attempt // workers have
	settles   []*Event   // taken to be settled, and not yet recorded
	watermark any        // the state of the last answer
	cycles    int
	retryDue  bool // false if this cycle skips the read of due events
	// What came of it.
	order     map[string][]int64 // each key's committed seqs, in the order of commit
	published map[int64]int
	settled   map[int64]bool
	dead      map[int64]bool
	crashed   map[int64]bool       // published before a crash without being settled
	graves    map[int64]string     // dead letters that may be replayed, and their keys
	down      map[string]bool      // topics that cannot be reached
	answered  map[string]time.Time // when each topic last answered this relay
}

func newModel(t *rapid.T) *model {
	m := &model{
		batch:    rapid.SampledFrom([]int{1, 3}).Draw(t, "batch"),
		together: rapid.Bool().Draw(t, "together"),
		innodb:   rapid.Bool().Draw(t, "innodb"),
		statuses: rapid.Bool().Draw(t, "statuses"),
		t:        t, open: map[uint64]string{}, now: time.Unix(1, 0), xid: 10,
		order: map[string][]int64{}, published: map[int64]int{}, settled: map[int64]bool{},
		dead:    map[int64]bool{},
		crashed: map[int64]bool{}, graves: map[int64]string{}, down: map[string]bool{},
	}
	m.keys, m.failed = map[int64]ordering.Key{}, map[string]bool{}
	m.tenants = rapid.SampledFrom([][]string{{""}, {"north", "south"}, {"north", "south", ""}}).
		Draw(t, "tenants")
	m.healthy = rapid.SampledFrom([]string{"", "even"}).Draw(t, "healthy topic")
	m.laneLimit = rapid.SampledFrom([]int{1, 2, 16}).Draw(t, "lane limit")
	m.fresh(false)
	return m
}

// fresh starts a relay that knows nothing.
func (m *model) fresh(suspect bool) {
	m.ledger, m.script, m.with, m.settles = New(Config{
		MaxAttempts: modelMaxAttempts, MaxEvents: 64, MaxBytes: 1 << 20, Workers: 4,
		MinRetryDelay: time.Second, MaxRetryDelay: time.Minute, BatchSize: m.batch,
	}), nil, nil, nil
	m.ledger.laneLimit = m.laneLimit
	m.ledger.rechecked, m.ledger.rewound = m.now, m.now
	m.answered, m.watermark = map[string]time.Time{}, nil
	m.fence++
	for i := range modelShards {
		m.ledger.Own([]eventstore.Ownership{{Shard: int32(i), Fence: m.fence, Suspect: suspect}},
			m.seq, 3)
	}
}

func (m *model) passTime(t *rapid.T) {
	m.now = m.now.Add(time.Duration(rapid.IntRange(1, 700).Draw(t, "ms")) * time.Millisecond)
	for _, r := range m.rows {
		if r.tried && !r.blocking {
			r.due = r.due || rapid.Bool().Draw(t, "due")
		}
	}
}

// passMinute makes the heads of held keys be looked up.
func (m *model) passMinute(t *rapid.T) {
	if rapid.IntRange(0, 2).Draw(t, "rarely") > 0 {
		t.Skip("rarely")
	}
	m.now = m.now.Add(sweepPeriod)
}

func (m *model) giveBack(t *rapid.T) {
	if rapid.IntRange(0, 3).Draw(t, "rarely") > 0 {
		t.Skip("rarely")
	}
	m.ledger.GiveBack(1)
}

func (m *model) crash(t *rapid.T) {
	if rapid.IntRange(0, 5).Draw(t, "rarely") > 0 {
		t.Skip("rarely")
	}
	for seq := range m.published {
		if !m.settled[seq] {
			m.crashed[seq] = true
		}
	}
	for _, a := range m.with {
		for _, e := range a.Events {
			if rapid.Bool().Draw(t, "published all the same") {
				m.wasPublished(t, e)
				m.crashed[e.Seq] = true
			}
		}
	}
	m.fresh(rapid.Bool().Draw(t, "suspect"))
}

// finishAllButHeld lets the relay work while the dead letters stay. Only the events that are
// ordered behind one of them may remain.
func (m *model) finishAllButHeld(t *rapid.T) {
	firstFree := func() *modelRow {
		for n, r := range m.rows {
			precedes := func(other *modelRow) bool { return other.Order().IsOrderedWith(r.Order()) }
			if !r.blocking && !slices.ContainsFunc(m.rows[:n], precedes) {
				return r
			}
		}
		return nil
	}
	for round := 0; firstFree() != nil && !m.unlocked; round++ {
		if r := firstFree(); round == 2000 {
			t.Fatalf("event %d of %+v waits for another tenant or topic", r.Seq, r.Order())
		}
		m.now = m.now.Add(100 * time.Millisecond)
		for _, r := range m.rows {
			r.due = !r.blocking
		}
		m.step()
		m.publishAll(t)
		if m.settles == nil {
			m.settle(t)
		}
		m.record(t)
	}
}

// finishEverything lets all transactions commit and the relay work until nothing is pending.
func (m *model) finishEverything(t *rapid.T) {
	for len(m.open) > 0 {
		m.end(t, true)
	}
	m.finishAllButHeld(t)
	for range 2000 {
		if len(m.rows) == 0 {
			break
		}
		m.now = m.now.Add(100 * time.Millisecond)
		for _, r := range m.rows {
			if r.blocking {
				r.decide(false)
			}
			r.due = true
		}
		m.step()
		m.publishAll(t)
		if m.settles == nil {
			m.settle(t)
		}
		m.record(t)
	}
	for _, r := range m.rows {
		s := m.ledger.shards[r.Shard]
		t.Errorf("event %d of key %q is never settled (published %d times): %#v, floor %d, top "+
			"%d, leaving %v, lane %+v, flight %+v, resume %v",
			r.Seq, r.Key, m.published[r.Seq], r.state(), s.readFrom, s.top, s.leaving,
			s.lanes[r.Key],
			s.flight, len(m.ledger.resume))
	}
	for _, seqs := range m.order {
		for _, seq := range seqs {
			if m.published[seq] == 0 && !m.dead[seq] {
				t.Errorf("event %d is lost", seq)
			}
		}
	}
}
