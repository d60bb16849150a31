package outbox

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// told is an event that says something of how it is published.
type told struct {
	note
	how EventType
}

func (t told) EventType() EventType {
	t.how.Name, t.how.Version, t.how.Topic = "note.taken", 2, "notes"
	return t.how
}

func TestAnEventCarriesWhatItsTypeSaysOfIt(t *testing.T) {
	t.Parallel()
	retry := Retry{MaxAttempts: 3, MinDelay: time.Second, MaxDelay: time.Hour}
	for want, how := range map[string]EventType{
		"":                                   {Ordering: OrderingKey},
		"unordered":                          {},
		"strict attempts=3 delay=1s..1h0m0s": {Ordering: OrderingStrict, Retry: retry},
		"attempts=-1": {
			Ordering: OrderingKey, Retry: Retry{MaxAttempts: Unlimited},
		},
	} {
		rows, err := Encode(t.Context(), 4, []Event{told{note{Key: "k"}, how}})
		if err != nil || rows[0].Policy != want {
			t.Errorf("%+v: got %q and error %v, want %q", how, rows[0].Policy, err, want)
		}
	}
}

func TestAPayloadMayBeAsLargeAsItsTypeAllows(t *testing.T) {
	t.Parallel()
	e := told{note{Key: "k", Text: "secret"}, EventType{Ordering: OrderingKey}}
	rows, err := Encode(t.Context(), 4, []Event{e})
	if err != nil {
		t.Fatal(err)
	}
	e.how.MaxBytes = len(rows[0].Payload)
	if _, err := Encode(t.Context(), 4, []Event{e}); err != nil {
		t.Errorf("a payload of the largest size: %v", err)
	}
	e.how.MaxBytes--
	_, err = Encode(t.Context(), 4, []Event{e})
	want := fmt.Sprintf("outbox: enqueue note.taken@2: the payload has %d bytes, and the "+
		"catalogue allows %d", e.how.MaxBytes+1, e.how.MaxBytes)
	var invalid *EventError
	if !errors.As(err, &invalid) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestDelaysAreOfTheFuture(t *testing.T) {
	t.Parallel()
	soon := time.Now().Add(time.Hour)
	for name, test := range map[string]struct {
		opts []EnqueueOption
		want storage.Due
	}{
		"none":              {nil, storage.Due{}},
		"after no time":     {[]EnqueueOption{After(0), HoldingKey()}, storage.Due{Holds: true}},
		"after less":        {[]EnqueueOption{After(-time.Second)}, storage.Due{}},
		"at a time gone by": {[]EnqueueOption{At(time.Now().Add(-time.Second))}, storage.Due{}},
		"after a minute":    {[]EnqueueOption{After(time.Minute)}, storage.Due{After: time.Minute}},
		"the last holds":    {[]EnqueueOption{After(time.Minute), At(soon)}, storage.Due{At: soon}},
	} {
		rows, err := Encode(t.Context(), 4, []Event{note{Key: "k"}}, test.opts...)
		if err != nil || rows[0].Due != test.want {
			t.Errorf("%s: got %+v and error %v, want %+v", name, rows, err, test.want)
		}
		if rows[0].Due.Delayed() != strings.Contains(name, "minute") &&
			name != "the last holds" {
			t.Errorf("%s: delayed is %v", name, rows[0].Due.Delayed())
		}
	}
	if _, err := Encode(t.Context(), 4, []Event{note{Key: "k"}}, HoldingKey()); err == nil {
		t.Error("HoldingKey without a delay is accepted")
	}
}

func TestABrokerSaysWhenToAskAgain(t *testing.T) {
	t.Parallel()
	refused := errors.New("too many requests")
	err := fmt.Errorf("publish: %w", RetryAfter(refused, time.Minute))
	o := outcomeOf(context.Background(), err)
	if o.Result != ledger.Refused || o.RetryAfter != time.Minute || !errors.Is(err, refused) {
		t.Errorf("got %+v", o)
	}
	if RetryAfter(nil, time.Minute) != nil {
		t.Error("no error became one")
	}
}
