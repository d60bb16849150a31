package golang

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// maxHandovers limits the length of the chains that handovers follows, because handlers can form a
// cycle.
const maxHandovers = 5

// handovers returns the length of the longest chain of handlers that passes a person's data on and
// ends by emitting e. If published events are retained, it returns at most 1: each such event then
// leaves a row, which an erasure can miss only if its scan is already under way.
func handovers(c *catalogue.Catalogue, e *catalogue.Event) (n int) {
	limit := maxHandovers
	if c.Relay.Retention > 0 {
		limit = 1
	}
	for links := (chainLinks{events: []*catalogue.Event{e}}); n < limit; n++ {
		if links = links.causes(c); len(links.events)+len(links.jobs) == 0 {
			break
		}
	}
	return n
}

// chainLinks holds the events and jobs that are the same number of handlers away from the end of a
// chain.
type chainLinks struct {
	events []*catalogue.Event
	jobs   []*catalogue.Job
}

// causes returns the previous step of the chains: the events and jobs with personal data or a
// subject whose handlers can enqueue an event or job in l.
func (l chainLinks) causes(c *catalogue.Catalogue) (causes chainLinks) {
	for _, consumer := range c.Consumers {
		if !l.hasAny(consumer.Emits, consumer.Enqueues) {
			continue
		}
		received := slices.Clone(consumer.Handles)
		for _, lift := range consumer.Lifts {
			received = append(received, lift.From)
		}
		for _, e := range received {
			if isAboutPeople(e) {
				causes.events = append(causes.events, e)
			}
		}
	}
	for _, j := range c.Jobs {
		emits := l.hasAny(j.Emits, j.Enqueues) ||
			j.OnDead != nil && l.hasAny(j.OnDead.Emits, j.OnDead.Enqueues)
		if emits && (j.Personal() || len(j.Subjects) > 0) {
			causes.jobs = append(causes.jobs, j)
		}
	}
	return causes
}

func (l chainLinks) hasAny(events []*catalogue.Event, jobs []*catalogue.Job) bool {
	return overlap(l.events, events) || overlap(l.jobs, jobs)
}

func overlap[T comparable](a, b []T) bool {
	return slices.ContainsFunc(b, func(v T) bool { return slices.Contains(a, v) })
}

func isAboutPeople(e *catalogue.Event) bool { return e.Personal || len(e.Subjects) > 0 }
