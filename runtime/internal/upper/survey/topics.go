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

	"github.com/outboxgen/outboxgen/runtime/internal/relayed"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Topic is the state of a topic's unpublished events.
type Topic struct {
	Name string
	Totals
	NoRelay, Unreachable bool

	lacksDatabase bool // it is unreachable because of a consumer's database
	firstDead     outbox.ID
	deadError     string
}

// Totals sums up some unpublished events, such as those of a topic, a type or a shard.
type Totals struct {
	Pending, Delayed, Dead int
	Held                   int           // the keys whose later events wait
	Refused                int           // the keys that a refused event holds
	Refusal                string        // the error of one of those events
	NeedsRelease           string        // see EventCount
	Retrying               bool          // an old event awaits a retry
	Oldest                 time.Duration // of the pending events
}

// Add adds a count to the totals.
func (t *Totals) Add(e EventCount, now time.Time) {
	t.Held += e.Holding
	t.Refused += e.Refused
	t.Retrying = t.Retrying || e.Retrying
	t.Refusal = cmp.Or(t.Refusal, e.Refusal)
	t.NeedsRelease = cmp.Or(t.NeedsRelease, e.NeedsRelease)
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
		topics[u.Topic] = Topic{
			Unreachable:   true,
			lacksDatabase: strings.Contains(u.Error, relayed.ErrDatabase.Error()),
		}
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

// readDeadLetters finds out why each topic's first dead letter died.
func (r *Reader) readDeadLetters(ctx context.Context, s *Survey) error {
	for i, t := range s.Topics {
		if t.Dead == 0 || s.OnlyFigures {
			continue
		}
		first, err := r.store.FindEvents(ctx, storage.FindEventsParams{
			State: storage.StateDead, Filter: storage.Filter{Topic: t.Name}, Limit: 1,
		})
		if err != nil {
			return err
		}
		for _, e := range first.Events {
			s.Topics[i].firstDead = e.ID
			s.Topics[i].deadError = operation.MessageError(&e.Message, e.Error, false)
		}
	}
	return nil
}

// tooLarge matches the brokers' errors for an event that a replay alone cannot repair.
var tooLarge = regexp.MustCompile(
	`(?i)too.large|larger than|maximum payload|size (limit|exceeds)|message has \d+ bytes`)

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
	case t.lacksDatabase:
		add(relayed.ErrDatabase.Error(), "verify", "pending", true)
	case t.Unreachable:
		add("the relay cannot reach it", "verify", "pending", true)
	case t.Refused > 0:
		add(fmt.Sprint("keys held by a refused event: ", t.Refused), "events retry-now"+topic,
			"pending", false)
		all[0].Error = t.Refusal
	case t.Oldest > waitTimeout && t.Retrying:
		add("events have been pending for up to "+operation.Age(t.Oldest)+
			", and some await a retry", "events retry-now"+topic, "pending", false)
	case t.Oldest > waitTimeout && t.NeedsRelease == "":
		add("events have been pending for up to "+operation.Age(t.Oldest), "events list"+topic,
			"pending", true)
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
		if tooLarge.MatchString(p.Error) {
			p.Reason += "; the first is too large, so raise the broker's limit or use dead edit"
			p.Command = "dead show " + t.firstDead.String()
		}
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
