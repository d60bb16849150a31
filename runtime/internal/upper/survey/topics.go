package survey

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Topic is the state of a topic's unpublished events.
type Topic struct {
	Name string
	Totals
	NoRelay, Unreachable bool
}

// Totals sums up some unpublished events, such as those of a topic, a type or a shard.
type Totals struct {
	Pending, Delayed, Dead int
	Held                   int           // the keys whose later events wait
	Refused                int           // the keys that a refused event holds
	Refusal                string        // the error of one of those events
	Retrying               bool          // an old event awaits a retry
	Oldest                 time.Duration // of the pending events
}

// Add adds a count to the totals.
func (t *Totals) Add(e EventCount, now time.Time) {
	t.Held += e.Holding
	t.Refused += e.Refused
	t.Retrying = t.Retrying || e.Retrying
	t.Refusal = cmp.Or(t.Refusal, e.Refusal)
	switch e.State {
	case storage.StatePending:
		t.Pending += e.Events
		t.Oldest = max(t.Oldest, now.Sub(e.Oldest))
	case storage.StateDelayed:
		t.Delayed += e.Events
	case storage.StateDead:
		t.Dead += e.Events
	}
}

// sumTopics adds up the counts of each topic that has events or is unreachable.
func (s *Survey) sumTopics() (all []Topic) {
	topics := map[string]Topic{}
	for _, u := range s.Unreachable {
		topics[u.Topic] = Topic{Unreachable: true}
	}
	for _, e := range s.Events {
		t := topics[e.Topic]
		t.Add(e, s.Now)
		topics[e.Topic] = t
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		t.Name, t.NoRelay = name, s.Relays.Running == 0
		all = append(all, t)
	}
	return all
}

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
		add("no relay publishes it; one has started, and may be waiting for the broker", "verify",
			"pending", true)
	case t.NoRelay:
		add("no relay publishes it", "relay", "pending", true)
	case t.Unreachable:
		add("the relay cannot reach it", "verify", "pending", true)
	case t.Refused > 0:
		add(fmt.Sprint("keys held by a refused event: ", t.Refused), "events retry-now"+topic,
			"pending", false)
		all[0].Error = t.Refusal
	case t.Oldest > patience && t.Retrying:
		add("events have been pending for up to "+operation.Age(t.Oldest)+
			", and some await a retry", "events retry-now"+topic, "pending", false)
	case t.Oldest > patience:
		add("events have been pending for up to "+operation.Age(t.Oldest), "events list"+topic,
			"pending", true)
	}
	if t.Dead > 0 {
		add(fmt.Sprint("dead letters: ", t.Dead), "dead replay"+topic, "dead", false)
	}
	return all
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
