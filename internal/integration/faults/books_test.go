//go:build unix && servers

package faults_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
)

// TestTheCheckFindsWhatIsWrong breaks the books of a few events in every way, and expects the check
// to say just that.
func TestTheCheckFindsWhatIsWrong(t *testing.T) {
	t.Parallel()
	first, second, caused1, caused2 := uuid.New(), uuid.New(), uuid.New(), uuid.New()
	refused, undone := uuid.New(), uuid.New()
	began := time.Now()
	for want, break1 := range map[string]func(b *books, messages []message) []message{
		"": func(_ *books, messages []message) []message {
			return append(messages, messages...) // repeats are allowed
		},
		"were not published after their predecessors": func(_ *books, m []message) []message {
			m[0], m[1] = m[1], m[0]
			return m[:4]
		},
		"were committed and never published": func(_ *books, m []message) []message {
			return slices.Delete(m, 1, 2)
		},
		"were committed by a consumer and never published": func(_ *books, m []message) []message {
			return m[:3]
		},
		"were published and never committed": func(_ *books, m []message) []message {
			return append(m, message{id: uuid.New(), enqueued: began, received: time.Now()})
		},
		"were rolled back and published": func(b *books, m []message) []message {
			b.caused[undone] = first // as if its transaction had been committed elsewhere
			return append(m, message{id: undone})
		},
		"were refused by the broker and published": func(_ *books, m []message) []message {
			return append(m, message{id: refused})
		},
		"were rolled back, and the database has them": func(b *books, m []message) []message {
			b.truth[undone] = event{entity: refusal}
			return m
		},
		"were committed, and the database does not have them": func(
			b *books, m []message,
		) []message {
			must(b.T, b.ledger.note(strays, began, uuid.New()))
			return m
		},
		"had no effect": func(b *books, m []message) []message {
			delete(b.effects, first)
			return m
		},
		"had more than one effect": func(b *books, m []message) []message {
			b.effects[first]++
			return m
		},
		"had an effect and were never committed": func(b *books, m []message) []message {
			b.effects[uuid.New()] = 1
			return m
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			b := newBooks(&world{T: t, ledger: ledger(t.TempDir())})
			b.truth[first], b.truth[second] = event{"a", 1}, event{"a", 2}
			b.truth[refused] = event{entity: refusal}
			b.effects[first], b.effects[second] = 1, 1
			b.caused[caused1], b.caused[caused2] = first, second
			must(t, b.ledger.note(committed, began, first, second))
			must(t, b.ledger.note(strays, began, refused))
			must(t, b.ledger.note(rolledBack, began, undone))
			b.compare(break1(b, []message{{id: first}, {id: second}, {id: caused1}, {id: caused2}}))
			for what, ids := range b.wrong {
				if what != want {
					t.Errorf("%d events %s", len(ids), what)
				}
			}
			if want != "" && len(b.wrong) == 0 {
				t.Error("nothing was found")
			}
		})
	}
}

// TestWhatAPrimaryMayTakeWithIt allows for what was committed while a standby lagged, and for
// nothing else.
func TestWhatAPrimaryMayTakeWithIt(t *testing.T) {
	t.Parallel()
	at := func(seconds int) time.Time { return time.Unix(int64(seconds), 0) }
	b := newBooks(&world{T: t, forgotten: []period{{at(10), at(20)}}})
	for _, c := range []struct {
		began, seen int
		want        bool
	}{{1, 9, false}, {1, 11, true}, {12, 13, true}, {19, 25, true}, {21, 22, false}} {
		if got := b.mayBeForgotten(at(c.began), at(c.seen)); got != c.want {
			t.Errorf("from %d to %d: got %v, want %v", c.began, c.seen, got, c.want)
		}
	}
}
