package outbox

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
)

// verdictCase is an event with a verdict, and what a settle stores for it.
type verdictCase struct {
	verdict ledger.Verdict
	prepare func(*ledger.Attempt) // may be nil
	store   func(*eventstore.SettleParams, *ledger.Event)
}

// verdictCases has a case for each ledger.Verdict.
var verdictCases = map[string]verdictCase{
	"Published": {verdict: ledger.Published, store: storePublished},
	"Discarded": {verdict: ledger.Discarded, store: storeDiscarded},
	"Retried":   {verdict: ledger.Retried, store: storeRetry(0)},
	"Untried":   {verdict: ledger.Untried, store: storeRetry(0)},
	"Dead": {verdict: ledger.Dead, store: func(p *eventstore.SettleParams, e *ledger.Event) {
		p.DeadLetters = append(p.DeadLetters, wantedLetter(e))
	}},
	"Blocking": {verdict: ledger.Blocking, store: func(
		p *eventstore.SettleParams, e *ledger.Event,
	) {
		p.Blocking = append(p.Blocking, wantedLetter(e))
	}},
}

// verdictVariants are the events for which a verdict stores something else, or could.
var verdictVariants = map[string]verdictCase{
	"republished for one consumer": {
		ledger.Published, func(a *ledger.Attempt) { a.Events[0].Policy.OnlyFor = "mail" },
		storeDiscarded,
	},
	"a published copy":        {ledger.Published, asCopy(""), storeDiscarded},
	"a published edited copy": {ledger.Published, asCopy(" "), storePublished},
	"a discarded edited copy": {ledger.Discarded, asCopy(" "), storeDiscarded},
	"a retried copy":          {ledger.Retried, asCopy(""), storeRetry(0)},
	"charged and retried":     {ledger.Retried, (*ledger.Attempt).Charged, storeRetry(0)},
	"charged but not tried":   {ledger.Untried, (*ledger.Attempt).Charged, storeRetry(1)},
	"interrupted and not tried": {
		ledger.Untried, func(a *ledger.Attempt) { a.Events[0].Interrupted = true }, storeRetry(0),
	},
}

func storePublished(p *eventstore.SettleParams, e *ledger.Event) {
	p.Published = append(p.Published, e.Position)
}

func storeDiscarded(p *eventstore.SettleParams, e *ledger.Event) {
	p.Discarded = append(p.Discarded, e.Position)
}

func wantedLetter(e *ledger.Event) eventstore.DeadLetterMove {
	return eventstore.DeadLetterMove{
		Position: e.Position, Attempts: e.Attempts, Error: storedError(e),
		ErrorClass: eventstore.ErrorOther,
	}
}

// storeRetry expects a retry that takes back a number of attempts.
func storeRetry(refund int32) func(*eventstore.SettleParams, *ledger.Event) {
	return func(p *eventstore.SettleParams, e *ledger.Event) {
		p.Retries = append(p.Retries, eventstore.Retry{
			Position: e.Position, Attempts: e.Attempts - refund, Interrupted: e.Interrupted,
			Delay: e.Delay, Error: storedError(e),
			ErrorClass: eventstore.ErrorOther,
		})
	}
}

// asCopy makes an event an independent consumer's copy, and then appends an edit to its payload.
func asCopy(edit string) func(*ledger.Attempt) {
	return func(a *ledger.Attempt) {
		e := a.Events[0]
		origin, _ := json.Marshal(relayed.NewOrigin(&e.Message))
		e.Policy.OnlyFor = "mail"
		e.Headers = map[string]string{relayed.OriginHeader: string(origin)}
		e.Payload = append(e.Payload, edit...)
	}
}

// The events differ in their shards, fences, attempts, errors and delays. Each of them is first in
// one settle and last in another.
func TestASettleStoresEachEventsOwnVerdict(t *testing.T) {
	t.Parallel()
	members.Cover(t, members.Source(t, "runtime/outbox/internal/ledger").Constants("Verdict"),
		verdictCases, nil)
	cases := maps.Clone(verdictCases)
	maps.Copy(cases, verdictVariants)
	names := slices.Sorted(maps.Keys(cases))

	for first := range names {
		var events []*ledger.Event
		var want eventstore.SettleParams
		for i, name := range slices.Concat(names[first:], names[:first]) {
			n := int32(i + 1)
			owned := eventstore.Ownership{Shard: n, Fence: int64(10 * n)}
			attempt := beginAttempt(owned)
			if prepare := cases[name].prepare; prepare != nil {
				prepare(attempt)
			}

			e := attempt.Events[0]
			e.Verdict, e.Err = cases[name].verdict, textError(name)
			e.Attempts, e.Delay = n, time.Duration(n)*time.Minute
			events = append(events, e)
			want.Owned = append(want.Owned, owned)
			cases[name].store(&want, e)
		}

		s := settler{sessionState: &sessionState{}}
		if got := s.settleParams(events); !reflect.DeepEqual(got, want) {
			t.Fatalf("starting with %s:\ngot  %+v\nwant %+v", names[first], got, want)
		}
	}
}

// beginAttempt returns the attempt of a new ledger that has read one event of a shard.
func beginAttempt(owned eventstore.Ownership) *ledger.Attempt {
	l := ledger.New(ledger.Config{MaxEvents: 4096, MaxBytes: 16 << 20, Workers: 1, BatchSize: 1})
	l.Own([]eventstore.Ownership{owned}, 0, 0)
	plan, _ := l.Plan(time.Now())
	l.Accept(plan, eventstore.ReadResult{Items: []eventstore.Item{{
		Type: "note.taken", Version: 1, Topic: "notes", Payload: []byte("{}"),
		Shard: owned.Shard, Seq: int64(owned.Shard),
	}}}, nil)
	return l.Next(nil, nil)
}
