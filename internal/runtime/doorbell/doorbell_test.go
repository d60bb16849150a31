package doorbell

import (
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"
)

func expect(t *testing.T, name string, m *Mailbox, want Wakeup) {
	t.Helper()
	if got := m.Take(); !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", name, got, want)
	}
}

func subscribed(t *testing.T, precise bool) (*Bell, *Mailbox) {
	b, m := new(Bell), NewMailbox()
	if precise {
		b = NewPrecise(nil)
	}
	t.Cleanup(b.Subscribe(m))
	return b, m
}

var written = Wakeup{Expected: []Event{{Shard: 1, ID: uuid.Max}}, Queues: []string{"mail"}}

func TestEachReaderGetsItsPartAndOneForwarderTheRest(t *testing.T) {
	var b Bell
	relay, mail, other := NewMailbox(), ForQueue("mail"), ForQueue("other")
	relay.SetShards([]int32{1})
	for _, m := range []*Mailbox{relay, mail, other} {
		b.Subscribe(m)
	}
	first, second := NewMailbox(), NewMailbox()
	stop := b.Forward(first)
	b.Forward(second)
	b.Ring(Wakeup{Shards: []int32{1, 2}})
	b.Ring(written)
	expect(t, "relay", relay, Wakeup{Shards: []int32{1}, Expected: written.Expected})
	expect(t, "its queue", mail, Wakeup{Any: true})
	expect(t, "another queue", other, Wakeup{})
	expect(t, "forwarder", first, Wakeup{Shards: []int32{2}, Queues: written.Queues})
	expect(t, "second forwarder", second, Wakeup{})
	stop()
	b.Ring(Wakeup{Any: true})
	for _, m := range []*Mailbox{relay, mail, other, second} {
		expect(t, "after an unnamed ring", m, Wakeup{Any: true})
	}
}

func TestWatchedWritesAreRungAtTheEnd(t *testing.T) {
	b, m := subscribed(t, true)
	for name, by := range map[string]*Bell{"store": b, "handler": new(Bell)} {
		w, tx := b.Hold(), new(int)
		w.Watch(tx)
		by.Wrote(tx, written)
		expect(t, name+", before the end", m, Wakeup{})
		w.End(false)
		expect(t, name, m, Wakeup{Shards: []int32{1}, Queues: written.Queues})
		b.Wrote(tx, written)
		expect(t, name+", unwatched", m, written)
	}
}

func TestHandlerWithoutKnownWritesRingsOnlyIfInDoubt(t *testing.T) {
	for name, c := range map[string]struct{ precise, nested, rings bool }{
		"no enqueue":                         {precise: true},
		"a store of an earlier release":      {rings: true},
		"an enqueue in a nested transaction": {precise: true, nested: true, rings: true},
	} {
		b, m := subscribed(t, c.precise)
		w := b.Hold()
		if w.Watch(new(int)); c.nested {
			new(Bell).Wrote(struct{ unhashable []int }{}, written)
		}
		w.End(true)
		expect(t, name, m, Wakeup{Any: c.rings})
	}
}

func TestWakeupsAreBounded(t *testing.T) {
	var w Wakeup
	for range 2 * MaxExpected {
		w.Merge(written)
	}
	if len(w.Expected) != MaxExpected || !w.More || len(w.Shards) != 1 || len(w.Queues) != 1 {
		t.Errorf("got %+v, want %d events, their shard and More", w, MaxExpected)
	}
	if got := Parse(w.Message()); !reflect.DeepEqual(got, w) {
		t.Errorf("got %+v from the message, want %+v", got, w)
	}
	w.Queues = []string{strings.Repeat("q", maxMessageBytes)}
	for _, message := range []string{w.Message(), "wake {", `wake {"future":1}`} {
		if !Parse(message).Any {
			t.Errorf("%.20q does not wake every reader", message)
		}
	}
}
