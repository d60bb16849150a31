package outboxtest

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// paid is an event with personal data and a time.
type paid struct {
	Email string    `json:"email"`
	Cents int64     `json:"cents"`
	Note  *string   `json:"note,omitempty"`
	At    time.Time `json:"at"`
}

func (paid) EventType() outbox.EventType {
	return outbox.EventType{Name: "order.paid", Version: 2, Topic: "orders"}
}

func (paid) EventKey() string { return "" }

func enqueue(t *testing.T, tx *MemTx, events ...outbox.Event) {
	t.Helper()
	if _, err := tx.Enqueue(t.Context(), events); err != nil {
		t.Fatal(err)
	}
}

func TestWhatATransactionEnqueuesIsCompared(t *testing.T) {
	t.Parallel()
	store := NewMemStore(4)
	tx, other := store.Begin(), store.Begin()
	at := time.Now()
	enqueue(t, other, Event{Entity: "of another transaction"})
	RequireNotEnqueued(t, store, tx)
	enqueue(t, tx, Event{Entity: "a", N: 1}, paid{Email: "a@b.c", Cents: 5, At: at}, Event{N: 2})

	messages := RequireEnqueued(t, store, tx, Event{Entity: "a", N: 1}, Event{N: 2})
	if len(messages) != 2 || messages[0].Key != "a" || messages[0].ID == uuid.Nil {
		t.Errorf("got messages %v", messages)
	}
	RequireEnqueued(t, store, tx, paid{Email: "a@b.c", Cents: 5, At: at.UTC()})
	RequireEnqueued(t, store, tx,
		Ignoring(paid{Email: "a@b.c", Cents: 6, At: at.Add(time.Hour)}, "at", "note", "cents"))
	things := Enqueued[Event](t, store, tx)
	if diff := cmp.Diff([]Event{{Entity: "a", N: 1}, {N: 2}}, things); diff != "" {
		t.Error(diff)
	}
	RequireNotEnqueued(t, store, other, paid{})
}

func TestADifferenceIsShown(t *testing.T) {
	t.Parallel()
	store := NewMemStore(4)
	tx := store.Begin()
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	enqueue(t, tx, Event{Entity: "a", N: 1}, paid{Email: "<a@b.c>", Cents: 5, At: at})
	for name, test := range map[string]struct {
		check func(t testing.TB)
		want  string
	}{
		"another payload": {
			func(t testing.TB) {
				RequireEnqueued(t, store, tx, paid{Email: "<a@b.c>", Cents: 6, At: at})
			}, `enqueued events differ (-want +got):
@@ -1,5 +1,5 @@ order.paid@2
 order.paid@2 {
   "at": "2026-01-02T03:04:05Z",
-  "cents": 6,
+  "cents": 5,
   "email": "<a@b.c>"
 }
of other types: thing.happened@1`,
		},
		"one is missing": {
			func(t testing.TB) {
				RequireEnqueued(t, store, tx, Event{Entity: "a", N: 1}, Event{Entity: "b", N: 2})
			}, `enqueued events differ (-want +got):
@@ -2,7 +2,3 @@ thing.happened@1
   "entity": "a",
   "n": 1
 }
-thing.happened@1 {
-  "entity": "b",
-  "n": 2
-}`,
		},
		"one that is unwanted": {
			func(t testing.TB) { RequireNotEnqueued(t, store, tx, Event{N: 3}) },
			"the transaction has enqueued:\nthing.happened@1 {\n  \"entity\": \"a\",\n",
		},
		"any that are unwanted": {
			func(t testing.TB) { RequireNotEnqueued(t, store, tx) }, "order.paid@2 {",
		},
		"nothing is expected": {
			func(t testing.TB) { RequireEnqueued(t, store, tx) }, "RequireNotEnqueued",
		},
		"the expected event is invalid": {
			func(t testing.TB) { RequireEnqueued(t, store, tx, paid{}) }, "at",
		},
		"a field that does not exist": {
			func(t testing.TB) {
				RequireEnqueued(t, store, tx, Ignoring(paid{At: at}, "time"))
			}, `order.paid@2 has no field "time"`,
		},
	} {
		if got := failureOf(t, test.check); !strings.Contains(got, test.want) {
			t.Errorf("%s: got\n%s\nwant in it\n%s", name, got, test.want)
		}
	}
}

func TestWhatWasCommittedIsPublished(t *testing.T) {
	t.Parallel()
	store := NewMemStore(4)
	var want []outbox.Event
	for n := range int64(20) {
		tx, e := store.Begin(), Event{Entity: string(rune('a' + n%5)), N: n}
		enqueue(t, tx, e, Event{Entity: "never"})
		if n%2 == 0 {
			_ = tx.Rollback()
			continue
		}
		_ = tx.Commit()
		want = append(want, e, Event{Entity: "never"})
	}
	something := failureOf(t, func(t testing.TB) { RequirePublished(t, store) })
	if !strings.Contains(something, `"entity": "never"`) {
		t.Errorf("got %q", something)
	}
	RequirePublished(t, store)
	for _, e := range want {
		tx := store.Begin()
		enqueue(t, tx, e)
		_ = tx.Commit()
	}
	for i, m := range RequirePublished(t, store, want...) {
		if m.Key != want[i].EventKey() {
			t.Errorf("message %d has the key %q, want %q", i, m.Key, want[i].EventKey())
		}
	}
	got := failureOf(t, func(t testing.TB) { RequirePublished(t, store, Event{Entity: "a"}) })
	if !strings.Contains(got, "published events differ") {
		t.Errorf("got %q", got)
	}
}

// shipped has a key, a constant and a constraint, as generated events do.
type shipped struct {
	_  int64     `name:"schema" const:"2"`
	ID string    `json:"id"`
	At time.Time `json:"at"`
	To string    `json:"to"`
}

func (shipped) EventType() outbox.EventType {
	return outbox.EventType{Name: "a.shipped", Version: 1, Topic: "a", Ordering: outbox.OrderingKey}
}
func (e shipped) EventKey() string { return e.ID }
func (e shipped) Validate() error  { return payload.Length("id", &e.ID, 1, -1) }

func TestIgnoredFieldsNeedNoValue(t *testing.T) {
	t.Parallel()
	store := NewMemStore(4)
	tx := store.Begin()
	enqueue(t, tx, shipped{ID: "a", At: time.Now(), To: "York"})
	RequireEnqueued(t, store, tx, Ignoring(shipped{To: "York"}, "id", "at"))
	got := failureOf(t, func(t testing.TB) {
		RequireEnqueued(t, store, tx, Ignoring(&shipped{To: "Hull"}, "id", "at"))
	})
	if !strings.Contains(got, "Hull") {
		t.Errorf("got %q, want a difference in the compared field", got)
	}
}
