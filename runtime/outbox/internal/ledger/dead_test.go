package ledger

import (
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
)

// deathCause makes the ledger give up on an event. Both functions may be nil.
type deathCause struct {
	prepare func(*eventstore.Item) // changes the row before it is read
	attempt func(*scene)           // makes the event's attempt
}

func onLastAttempt(i *eventstore.Item) { i.Attempts = testConfig.MaxAttempts - 1 }

// fatalResults has a case for each Result that can make a dead letter.
var fatalResults = map[string]deathCause{
	"Impossible": {attempt: func(s *scene) { s.end(s.begin(), impossible) }},
	"Refused":    {onLastAttempt, func(s *scene) { s.end(s.begin(), refused) }},
	"Silent": {onLastAttempt, func(s *scene) {
		slow := s.begin()
		s.prove() // a timeout counts only if the topic answers another event meanwhile
		s.end(slow, silent)
	}},
}

// fatalRows are given up without an attempt.
var fatalRows = map[string]deathCause{
	"unreadable":   {prepare: func(i *eventstore.Item) { i.Unreadable = errAttempt }},
	"no version":   {prepare: func(i *eventstore.Item) { i.Version = 0 }},
	"invalid type": {prepare: func(i *eventstore.Item) { i.Type = "x@1" }},
	"no topic":     {prepare: func(i *eventstore.Item) { i.Topic = "" }},
	"crashed the relay": {prepare: func(i *eventstore.Item) {
		i.Interrupted, i.Attempts = true, testConfig.MaxAttempts
	}},
}

func TestOnlyAStrictDeadLetterHoldsItsKeyWhateverItsCause(t *testing.T) {
	members.Cover(t, members.Source(t, "runtime/outbox/internal/ledger").Constants("Result"),
		fatalResults, map[string]string{
			"Acknowledged": "the event is published",
			"Unreachable":  "it costs no attempt, unless judge makes it Refused",
			"NotTried":     "it costs no attempt",
			"postponed":    "it costs no attempt",
		})

	type ordering struct {
		key     string
		policy  eventstore.Policy
		verdict Verdict
	}
	orderings := map[string]ordering{
		"OrderingNone":   {"a", eventstore.Policy{Unordered: true}, Dead},
		"OrderingKey":    {"a", eventstore.Policy{}, Dead},
		"OrderingStrict": {"a", eventstore.Policy{Strict: true}, Blocking},
	}
	members.Cover(t, members.Source(t, "runtime/outbox").Constants("Ordering"), orderings, nil)
	orderings["strict without a key"] = ordering{"", eventstore.Policy{Strict: true}, Dead}

	for _, causes := range []map[string]deathCause{fatalResults, fatalRows} {
		for causeName, cause := range causes {
			for orderingName, o := range orderings {
				play(t, causeName+", "+orderingName, func(s *scene) {
					s.prove()
					s.lastSeq = 201 // a cause may read fresh events between these two
					first, next := item(201, o.key, "t"), item(301, o.key, "t")
					first.Policy, next.Policy = o.policy, o.policy

					s.want("verdicts", s.giveUp(first, cause), []Verdict{o.verdict})
					s.read(next)
					s.want("the key's next event waits", s.begin() == nil, o.verdict == Blocking)
				})
			}
		}
	}
}

// giveUp reads an event, applies a cause to it, and returns the verdicts that the event has got.
func (s *scene) giveUp(i eventstore.Item, cause deathCause) (verdicts []Verdict) {
	if cause.prepare != nil {
		cause.prepare(&i)
	}
	s.read(i)
	if cause.attempt != nil {
		cause.attempt(s)
	}

	for _, e := range s.Unsettled() {
		if e.Seq == i.Seq {
			verdicts = append(verdicts, e.Verdict)
		}
	}
	return verdicts
}

// never is the attempt on which an event without a limit dies.
const never = 0

// attemptLimits has each limit of a relay with each limit of an event.
var attemptLimits = []struct {
	relay      int32 // 0 for no limit
	isRelaySet bool
	event      int32 // 0 for none, and -1 for no limit

	// The attempts on which the event dies, if a broker or a consumer's handler refuses it.
	byBroker, byHandler int32
}{
	{relay: 5, byBroker: 5, byHandler: never},
	{relay: 5, event: 2, byBroker: 2, byHandler: 2},
	{relay: 5, event: 7, byBroker: 7, byHandler: 7},
	{relay: 5, event: -1, byBroker: never, byHandler: never},

	{relay: 5, isRelaySet: true, byBroker: 5, byHandler: 5},
	{relay: 5, isRelaySet: true, event: 2, byBroker: 2, byHandler: 2},
	{relay: 5, isRelaySet: true, event: 7, byBroker: 7, byHandler: 7},
	{relay: 5, isRelaySet: true, event: -1, byBroker: never, byHandler: never},

	{byBroker: never, byHandler: never},
	{event: 2, byBroker: 2, byHandler: 2},
	{event: -1, byBroker: never, byHandler: never},
}

func TestTheLimitsOfRelayEventAndConsumerDecideWhenAnEventDies(t *testing.T) {
	consumers := map[string]relayed.Policy{
		"Retries":  {Retries: true},
		"HasLimit": {Retries: true, HasLimit: true},
		"Blocks":   {Retries: true, Blocks: true},
	}
	members.Cover(t, members.Fields[relayed.Policy](), consumers, map[string]string{
		"MinDelay": "it sets no limit", "MaxDelay": "it sets no limit",
		"IsMixed": "it sets no limit",
	})

	for _, limits := range attemptLimits {
		play(t, fmt.Sprintf("%+v", limits), func(s *scene) {
			s.MaxAttempts, s.IsMaxAttemptsSet = limits.relay, limits.isRelaySet
			s.want("fatal attempt with a broker",
				s.fatalAttempt(limits.event, relayed.Policy{}), limits.byBroker)

			want := map[string]int32{
				"Retries": limits.byHandler, "HasLimit": never, "Blocks": never,
			}
			for name, policy := range consumers {
				s.want("fatal attempt with "+name, s.fatalAttempt(limits.event, policy), want[name])
			}
		})
	}
}

// fatalAttempt returns the first attempt whose refusal makes a dead letter, or never.
func (s *scene) fatalAttempt(eventLimit int32, consumers relayed.Policy) int32 {
	for spent := range int32(10) {
		i := s.fresh(1)[0]
		i.Attempts, i.Policy.MaxAttempts = spent, eventLimit
		s.read(i)
		e := s.try(Outcome{Result: Refused, Err: errAttempt, Policy: consumers})
		if e.Verdict == Dead {
			return e.Attempts
		}
	}
	return never
}
