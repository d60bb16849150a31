//go:build unix && servers

// Package faults runs installations whose producers, relays and consumers are processes, does to
// them and to their database, broker and network what the world does, and then compares what became
// of each event with a ledger that the processes wrote.
//
// These faults are injected at random, and even a short run meets each of them:
//
//   - Processes are killed, or paused for longer than a lease.
//   - Connections are cut, delayed or silently dropped. Kafka's clients bypass the proxies.
//   - Servers end sessions, crash, restart, become read-only or silent, rotate a password, and
//     promote a lagging or synchronous standby. PostgreSQL's disk fills, and SQLite loses power.
//   - The broker is down or full, or permanently refuses some events.
//
// Only permanently refused events may then be dead, and only commits that a lagging standby missed
// may be absent. A seed repeats the plan but not the scheduling of processes, so reproducing a
// failure can take several runs. Faults that the machine cannot provide are logged and left out.
//
// To add a fault, return it from the faults method of the broker, database or world, and schedule
// its repair with after.
package faults_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/tier"
)

var (
	seed = flag.Uint64("seed", 0, "the plan's seed (default: derived from the commit)")
	goal = flag.Int("events", 0, "run the long form: each installation until so many events were "+
		"published (default: the short form, which has each fault a few times)")
)

// installations are what is tested, in the short form, the long one or both.
var installations = []struct {
	name        string
	short, long bool
	open        func(w *world) (database, broker)
}{
	{"NATS", true, true, func(w *world) (database, broker) {
		return openPostgres(w, postgres{}), openNATS(w)
	}},
	{"PgBouncer", false, true, func(w *world) (database, broker) {
		return openPostgres(w, postgres{pooled: true}), openNATS(w)
	}},
	{"LaggingStandby", false, true, func(w *world) (database, broker) {
		return openPostgres(w, postgres{lags: true}), openNATS(w)
	}},
	{"Kafka", true, false, func(w *world) (database, broker) {
		return openPostgres(w, postgres{plain: true}), openKafka(w)
	}},
	{"MariaDB", true, true, func(w *world) (database, broker) {
		return openMySQL(w, "MariaDB"), openNATS(w)
	}},
	{"MySQL", true, true, func(w *world) (database, broker) {
		return openMySQL(w, "MySQL"), openNATS(w)
	}},
	{"SQLite", true, false, func(w *world) (database, broker) {
		return openSQLite(w), openNATS(w)
	}},
}

func TestFaults(t *testing.T) {
	for _, i := range installations {
		if *goal == 0 && !i.short || *goal > 0 && !i.long {
			continue
		}
		t.Run(i.name, func(t *testing.T) {
			w := newWorld(t, chooseSeed(t))
			t.Logf("seed %d", w.seed)
			w.open(i.open(w))
			w.wreak()
			w.settle()
			w.check()
		})
	}
}

// chooseSeed returns the flag's seed, or else the start of the commit's hash. Each commit thus
// tries a new plan, and a second run of the same commit repeats that plan.
func chooseSeed(t *testing.T) uint64 {
	if *seed != 0 {
		return *seed
	}
	hash, err := exec.CommandContext(t.Context(), "git", "rev-parse", "HEAD").Output()
	if err != nil {
		t.Logf("using a fixed seed, because git names no commit: %v", err)
		return 1
	}
	derived, err := strconv.ParseUint(string(hash[:12]), 16, 64)
	if err != nil {
		t.Fatal(err)
	}
	return derived
}

// fault is something that goes wrong.
type fault struct {
	name  string
	times int // in each deck; the short form halves it, rounding up
	// do lets it happen, and returns to what. What is to mend itself does so in the background.
	do func(random *rand.Rand) string
}

// wreak deals the faults from a shuffled deck, one after the other, and then from further ones
// until enough events were published. Each fault has random numbers of its own, so that a seed
// repeats the plan whatever happens meanwhile.
func (w *world) wreak() {
	w.Helper()
	var deck []fault
	for _, f := range slices.Concat(w.faults(), w.database.faults(w), w.broker.faults(w)) {
		if *goal == 0 && !tier.Full() {
			f.times = (f.times + 1) / 2
		}
		deck = append(deck, slices.Repeat([]fault{f}, f.times)...)
	}
	for n := uint64(0); n == 0 || w.progress() < *goal; n++ {
		shuffle := rand.New(rand.NewPCG(w.seed, n<<32))
		shuffled := slices.Clone(deck)
		shuffle.Shuffle(len(shuffled), func(i, j int) {
			shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
		})
		for i, f := range shuffled {
			random := rand.New(rand.NewPCG(w.seed, n<<32+uint64(i)+1))
			w.advance(1 + random.IntN(max(100, *goal/50)))
			at := time.Since(w.began)
			victim := f.do(random)
			w.Logf("%7.2fs %s: %s (%v)", at.Seconds(), f.name, victim,
				(time.Since(w.began) - at).Round(time.Millisecond))
		}
	}
	w.healing.Wait()
}

// faults are those of processes, and of the connections that go through a proxy.
func (w *world) faults() []fault {
	faults := []fault{
		{"kill", 5, func(random *rand.Rand) string {
			p := w.processes[random.IntN(len(w.processes))]
			p.kill(w.T)
			p.start(w.T)
			return p.name
		}},
		{"stop for longer than a lease", 2, func(random *rand.Rand) string {
			p := w.processes[random.IntN(len(w.processes))]
			w.stall(p)
			return p.name
		}},
	}
	if len(w.links) == 0 {
		return faults
	}
	pick := func(random *rand.Rand) link { return w.links[random.IntN(len(w.links))] }
	return append(faults,
		fault{"cut the connections", 2, func(random *rand.Rand) string {
			l := pick(random)
			l.Cut()
			return l.name
		}},
		fault{"delay what is sent", 1, func(random *rand.Rand) string {
			l, delay := pick(random), time.Duration(1+random.IntN(100))*time.Millisecond
			l.Delay(delay)
			w.after(breather(random), func() { l.Delay(0) })
			return fmt.Sprint(l.name, " by ", delay)
		}},
		fault{"drop what is sent, silently", 2, func(random *rand.Rand) string {
			l := pick(random)
			l.Silence()
			w.after(breather(random)+lease, l.Cut)
			return l.name
		}},
	)
}
