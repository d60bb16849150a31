package survey

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Topic is the state of a topic's unpublished events.
type Topic struct {
	Name string
	Totals
	NoRelay, Unreachable bool

	outage    eventstore.UnreachableTopic
	firstDead outbox.ID
	deadError string                // of the first dead letter
	deadClass eventstore.ErrorClass // of deadError

	heldByDead BlockedKeys
	// isWaitExplained reports that some events wait for earlier ones, as do all the old events that
	// were examined.
	isWaitExplained bool
}

// Totals sums up some unpublished events, such as those of a topic, a type or a shard.
type Totals struct {
	Pending, Delayed, Dead int
	Held                   int           // the keys whose later events wait
	PendingHolders         int           // see EventCount.Holders
	DeadHolders            int           // the dead letters that hold their keys
	Refused                int           // the keys that a refused event holds
	Refusal                string        // the error of one of those events
	Blocked                BlockedKeys   // see EventCount
	NeedsRelease           string        // see EventCount
	Retrying               bool          // an old event awaits a retry
	Oldest                 time.Duration // of the pending events
	overdue                time.Duration // the longest time since a delayed event was due
	refusedKey             BlockedKeys   // see EventCount
	wasAnswered            bool          // see EventCount
	parked                 int           // see EventCount
}

// Add adds a count to the totals.
func (t *Totals) Add(e EventCount, now time.Time) {
	t.Held += e.Holding
	t.Refused += e.Refused
	t.parked += e.parked
	t.wasAnswered = t.wasAnswered || e.wasAnswered
	t.Blocked.add(e.Blocked)
	t.Retrying = t.Retrying || e.Retrying
	if t.Refusal == "" && e.Refused > 0 {
		t.Refusal, t.refusedKey = e.Refusal, e.refusedKey
	}
	t.NeedsRelease = cmp.Or(t.NeedsRelease, e.NeedsRelease)
	switch e.State {
	case eventstore.StatePending:
		t.Pending += e.Events
		t.PendingHolders += e.Holders
		t.Oldest = max(t.Oldest, now.Sub(e.Oldest))
	case eventstore.StateDelayed:
		t.Delayed += e.Events
		t.overdue = max(t.overdue, now.Sub(e.Oldest))
	case eventstore.StateDead:
		t.Dead += e.Events
		t.DeadHolders += e.Holders
	}
}

// sumTopics adds up the counts of each topic that has events or is unreachable.
func (s *Survey) sumTopics() (all []Topic) {
	topics := map[string]Topic{}
	for _, u := range s.Unreachable {
		topics[u.Topic] = Topic{Unreachable: true, outage: u}
	}
	for _, e := range s.Events {
		t := topics[e.Topic]
		t.Add(e, s.Now)
		topics[e.Topic] = t
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		t.Name, t.NoRelay = name, s.Relays.Running == 0 && !s.Relays.Unknown
		all = append(all, t)
	}
	return all
}

// readDeadLetters finds out why each topic's first dead letter died, and which events wait.
func (r *Reader) readDeadLetters(ctx context.Context, s *Survey) error {
	if s.OnlyFigures {
		return nil
	}
	held := holders{}
	for i, t := range s.Topics {
		if t.Dead == 0 {
			continue
		}
		first, err := s.Topics[i].findHeldKeys(ctx, r.store, held)
		if err != nil {
			return err
		}
		for _, e := range first {
			s.Topics[i].firstDead, s.Topics[i].deadClass = e.ID, e.ErrorClass
			s.Topics[i].deadError = operation.MessageError(e.TypeName(), e.Error, false)
		}
	}
	return r.explainWaits(ctx, s, held)
}

// describeRefusal returns the reason of the problem of an unreachable topic. The broker may well
// be answering, as it does if the topic is missing.
func describeRefusal(class eventstore.ErrorClass) string {
	switch class {
	case eventstore.ErrorDatabase:
		return relayed.ErrDatabase.Error()
	case eventstore.ErrorNotDurable:
		return "it is held until the broker can keep its events"
	case eventstore.ErrorFull:
		return "the broker is full; give it more room, or limit the age of its messages"
	}
	return "the relay cannot publish to it"
}

const relayIsWaiting = "no relay publishes it; one has started, and may be waiting for the " +
	"broker or for a lock in the database"

func (t Topic) problems(relayStarted bool) (all []Problem) {
	add := func(reason, command, list string, general bool) {
		all = append(all, Problem{
			Reason: reason, Command: command, General: general,
			Page: list + "?topic=" + url.QueryEscape(t.Name),
		})
	}
	topic := " --topic " + shellWord(t.Name)
	switch {
	case t.Pending == 0:
	case t.NoRelay && relayStarted:
		add(relayIsWaiting, "verify", "pending", true)
	case t.NoRelay:
		add("no relay publishes it", "relay", "pending", true)
	case t.Unreachable:
		add(describeRefusal(t.outage.ErrorClass), "verify", "pending", true)
		all[0].Error = t.outage.Error
	case t.Refused > 0 && t.Refused == t.parked:
		// A retry of these events would be refused again. The consumer's problem has the remedy.
	case t.Refused > 0:
		reason := "keys held by an undelivered event: "
		if t.wasAnswered {
			reason = "keys held by a refused event: "
		}
		reason += fmt.Sprint(t.Refused)
		if t.Refused > 1 {
			reason += "; only one is described here, but the command retries them all"
		}
		add(reason, "events retry-now"+topic, "pending", false)
		all[0].Error, all[0].Blocker = t.Refusal, t.refusedKey.event
		all[0].Key, all[0].Tenant = t.refusedKey.key, t.refusedKey.tenant
		all[0].Page += onlyBlocking
	case t.Oldest > waitTimeout && t.Retrying:
		add("events have been pending for up to "+operation.Age(t.Oldest)+
			", and some await a retry", "events retry-now"+topic, "pending", false)
	case t.Oldest > waitTimeout && t.NeedsRelease == "" && !t.isWaitExplained:
		add("events have been pending for up to "+operation.Age(t.Oldest), "events list"+topic,
			"pending", true)
	}
	if t.overdue > waitTimeout {
		cause := "a transaction may have locked it, or the relay's log has the error"
		if t.NoRelay {
			cause = "no relay is running"
		}
		add("a delayed event has been due for "+operation.Age(t.overdue)+"; "+cause,
			"events list --delayed"+topic, "delayed", false)
		all[len(all)-1].isStall = true
	}
	if t.NeedsRelease != "" {
		add("an event waits for a newer relay; deploy the release that enqueued it, or give up "+
			"on it with events park", "events list"+topic, "pending", false)
		all[len(all)-1].Error = t.NeedsRelease
	}
	if t.Dead > 0 {
		add(fmt.Sprint("dead letters: ", t.Dead), "dead replay"+topic, "dead", false)
		p := &all[len(all)-1]
		p.Error = t.deadError
		if t.deadClass == eventstore.ErrorTooLarge {
			p.Reason += "; the first is too large, so raise the broker's limit or use dead edit"
			p.Command = "dead show " + t.firstDead.String()
		}
	}
	if t.heldByDead.count > 0 {
		list := "dead?topic=" + url.QueryEscape(t.Name)
		all = append(all, t.heldByDead.heldProblem("dead letter", "dead", "", list))
	}
	return all
}

// blockedProblems reports the keys that a consumer blocks without a broker. Its command gives up
// the order of a key, so it is listed after the consumer's problems, whose commands keep the order.
func (t Topic) blockedProblems() []Problem {
	b := t.Blocked
	if b.count == 0 {
		return nil
	}

	reason := fmt.Sprintf("keys that a consumer blocks: %d; fix the handler and replay any "+
		"parked message, or park the event to release its key", b.count)
	if b.count > 1 {
		reason += "; only the first is described here"
	}
	return []Problem{{
		Reason: reason, Key: b.key, Tenant: b.tenant, Blocker: b.event,
		Command: "events park " + b.event.String(),
		Page:    "pending?topic=" + url.QueryEscape(t.Name) + onlyBlocking,
	}}
}

var plainWord = regexp.MustCompile(`^[\w./:@=+,-]+$`)

// shellWord quotes text if a shell would split or expand it, as it would the topic of an
// independent consumer's copies.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
