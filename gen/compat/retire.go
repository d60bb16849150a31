package compat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/lock"
)

// Obstacle is something that keeps an event from being removed.
type Obstacle struct {
	Text string
	Help string // what to do about it
}

// Obstacles returns what a catalogue knows to stand in the way of removing an event, in the order
// in which to deal with it. The event is in the model.
func Obstacles(m lock.Model, event string) []Obstacle {
	var found []Obstacle
	add := func(text, help string) { found = append(found, Obstacle{text, help}) }
	base, version := splitVersion(event)
	next := joinVersion(base, version+1)
	_, hasNext := m.Events[next]
	e := m.Events[event]
	for _, name := range keys(m.Consumers, nil) {
		if slices.Contains(m.Consumers[name].Emits, event) {
			add(name+" emits it", "remove it from emits once it is deprecated")
		}
	}
	if e.Deprecated == "" {
		instead := "and what to use instead"
		if hasNext {
			instead = "use " + next
		}
		add("it is not deprecated", fmt.Sprintf("write deprecated: %s, and release that, so that "+
			"nobody begins to use it", instead))
	}
	for _, name := range keys(m.Consumers, nil) {
		switch c := m.Consumers[name]; {
		case slices.Contains(c.Handles, event):
			add(name+" handles it", "let it go on until none are on their way")
		case slices.Contains(c.Lifts, event):
			add(name+" lifts it", "let it go on until none are on their way")
		}
	}
	if _, hasBefore := m.Events[joinVersion(base, version-1)]; hasBefore && hasNext {
		add(fmt.Sprintf("it stands between %s and %s, and versions have no gaps",
			joinVersion(base, version-1), next), "remove the older one first")
	}
	return found
}

// Stored is how many events of a type are in a state, as the command verify of an operator prints
// it with --json.
type Stored struct {
	Type   string `json:"type"`
	State  string `json:"state"` // pending, delayed, dead or published
	Events int    `json:"events"`
}

// waysOut say what becomes of events in a state.
var waysOut = map[string]string{
	"pending": "wait until they are published", "delayed": "wait until they are due",
	"dead":      "replay or discard them",
	"published": "wait until relay.retention is over, or remove it if nobody publishes them again",
}

// InFlight returns what is stored of an event, by whatever name it had, and would be lost with its
// type.
func InFlight(m lock.Model, stored []Stored, event string) []Obstacle {
	var found []Obstacle
	names := append([]string{event}, m.Events[event].PreviousNames...)
	for _, s := range stored {
		if slices.Contains(names, s.Type) && s.Events > 0 {
			found = append(found, Obstacle{fmt.Sprintf("%d are %s", s.Events, s.State),
				waysOut[s.State]})
		}
	}
	return found
}

// Unknown says what a catalogue cannot know of an event that is to be removed, and whether what is
// stored is known.
func Unknown(m lock.Model, event string, storedKnown bool) string {
	e := m.Events[event]
	where := "whether any are pending, delayed, dead, retained (--stored) or on their way"
	if storedKnown {
		where = "whether any are on their way from the broker"
	}
	return fmt.Sprintf("The catalogue does not know whether code calls %s, who else reads %s, and "+
		"%s.", strings.Join([]string{"Enqueue" + e.GoName, "Queue" + e.GoName}, " or "), e.Topic,
		where)
}
