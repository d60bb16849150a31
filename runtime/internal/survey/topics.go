package survey

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Topic is the state of a topic's unpublished events.
type Topic struct {
	Name                 string
	Pending, Dead        int
	Refused              int // the keys that a refused event holds
	Oldest               time.Duration
	NoRelay, Unreachable bool
}

// TopicsOf adds up the counts of each topic.
func TopicsOf(
	counts []EventCount, unreachable []storage.UnreachableTopic, relaying bool,
	now time.Time,
) (all []Topic) {
	topics := map[string]Topic{}
	for _, e := range counts {
		t := topics[e.Topic]
		t.Refused += e.Refused
		switch e.State {
		case storage.StatePending:
			t.Pending += e.Events
			t.Oldest = max(t.Oldest, now.Sub(e.Oldest).Truncate(time.Second))
		case storage.StateDead:
			t.Dead += e.Events
		}
		topics[e.Topic] = t
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := topics[name]
		t.Name, t.NoRelay = name, !relaying
		t.Unreachable = slices.ContainsFunc(unreachable,
			func(u storage.UnreachableTopic) bool { return u.Topic == name })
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
	switch list := "events list --topic " + shellWord(t.Name); {
	case t.Pending == 0:
	case t.NoRelay && relayStarted:
		add("no relay publishes it; one has started, and may be waiting for the broker", "verify",
			"pending", true)
	case t.NoRelay:
		add("no relay publishes it", "relay", "pending", true)
	case t.Unreachable:
		add("the relay cannot reach it", "verify", "pending", true)
	case t.Refused > 0:
		add(fmt.Sprint("keys held by a refused event: ", t.Refused), list, "pending", false)
	case t.Oldest > patience:
		add("events have been pending for up to "+operation.Age(t.Oldest), list, "pending", true)
	}
	if t.Dead > 0 {
		replay := "dead replay --topic " + shellWord(t.Name)
		add(fmt.Sprint("dead letters: ", t.Dead), replay, "dead", false)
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
