package simulator

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// housekeepingFeatures is like features, for an operator who purges rows or rewinds the broker.
var housekeepingFeatures = map[string]int{"purge": 30, "rewind": 25, "forget": 15}

// addHousekeeping inserts purges and a rewind anywhere in a plan, and may end it with forget.
func (c chooser) addHousekeeping(p plan) plan {
	insert := func(s step) { p.steps = slices.Insert(p.steps, 1+c.IntN(len(p.steps)-1), s) }
	if c.has["purge"] {
		for _, rows := range []string{"dead", "published", "log"} {
			insert(step{Do: "purge", With: rows})
		}
	}
	if c.has["rewind"] && !p.Local {
		insert(step{Do: "rewind", N: pick(c, 50, 100)})
	}
	if c.has["forget"] && !p.Local {
		p.steps = append(p.steps, step{Do: "forget"})
	}
	return p
}

// purge deletes all but the newest rows of a kind. No dead letter that blocks its key may go.
func (w *world) purge(rows string) {
	command := "purge --" + rows + " 1s"
	defer w.locked(func() {
		for _, e := range w.events {
			e.mayBePurged = e.mayBePurged || rows != "log"
		}
	})
	if rows != "dead" {
		w.change(command)
		return
	}
	if !w.simulated { // a letter could die and be purged before the checks have seen it
		return
	}

	isDead := func(e *event) bool { return e.inOutbox && e.state == eventstore.StateDead }
	var blocking []*event
	w.locked(func() {
		w.observeAll()
		for _, e := range w.events {
			if isDead(e) && w.isStrict(e) && !e.freed {
				blocking = append(blocking, e)
			} else if isDead(e) {
				e.discarded = true
			}
		}
	})

	w.change(command)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.observeAll()
	for _, e := range blocking {
		if !isDead(e) {
			w.fail("command", "%q deleted %v, which blocked its key", command, e)
		}
	}
}

// rewind stops the replicas, as Kafka requires, and has the consumer read the given percentage of
// each partition again.
func (w *world) rewind(percentage int) {
	w.scaleToZero(func() {
		client, err := kgo.NewClient(kgo.SeedBrokers(w.brokers...), kgo.Dialer(w.dialer(nil)),
			kgo.SASL(brokerLogin.AsMechanism()))
		must(w.t, err)
		defer client.Close()

		// A replica that has crashed remains a member until its session ends.
		eventually.Succeeds(w.t, func() error {
			w.upset(0)
			if !w.pass(tick) {
				return nil
			}
			return moveOffsetsBack(w.t.Context(), kadm.NewClient(client), percentage)
		})
	})
}

func moveOffsetsBack(ctx context.Context, admin *kadm.Client, percentage int) error {
	groups, err := admin.ListGroups(ctx)
	if err != nil {
		return err
	}
	for _, group := range groups.Groups() {
		committed, err := admin.FetchOffsets(ctx, group)
		if err != nil {
			return err
		}

		var earlier kadm.Offsets
		for _, o := range committed.Sorted() {
			earlier.AddOffset(o.Topic, o.Partition, o.At*int64(100-percentage)/100, -1)
		}
		if err := admin.CommitAllOffsets(ctx, group, earlier); err != nil {
			return err
		}
	}
	return nil
}

// forget purges the inbox's records of all events so far, and rewinds the broker to its start. The
// consumer must park the events that it has forgotten, and drop the duplicates of newer ones. The
// operator then discards the parked messages, because a replay would apply them again.
func (w *world) forget() {
	const shortestPurge = time.Hour
	if !w.simulated {
		return
	}
	w.settle()
	for place := range w.replicas { // an unknown version would wait instead of being parked
		w.do(step{Do: "deploy", N: place, Versions: both})
	}
	postOne := func() *event {
		e := w.post(step{Key: "a", Versions: v1}, nil)
		w.settle()
		return e
	}

	old := postOne()
	w.locked(func() {
		for _, e := range w.events {
			e.mayBeParked = true
		}
	})
	w.scaleToZero(func() { w.pass(shortestPurge + tick) })
	recent := postOne()

	w.change("purge --inbox 1h")
	w.rewind(100)
	w.pass(recovery)

	w.locked(func() {
		w.observeAll()
		if len(old.rows) == 0 || len(recent.rows) > 0 {
			w.fail("forgotten", "a rewind has listed the purged event as %v, and a newer one as %v",
				old.rows, recent.rows)
		}
	})
	w.command(step{Do: "inbox discard"})
	postOne()
}

func TestRewindAfterAPurgeAppliesNothingTwice(t *testing.T) {
	for name, s := range map[string]settings{
		"single messages": {},
		"batches":         {Batch: 3},
		"sets":            {Set: 10},
	} {
		t.Run(name, func(t *testing.T) {
			s.Release = v1
			mustPass(t, s, step{Do: "post", Key: "b", N: 12, Versions: v1}, step{Do: "forget"})
		})
	}
}
