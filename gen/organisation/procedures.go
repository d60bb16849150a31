package organisation

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// NoteDeprecations marks the imported events of a model that their listed producers have deprecated
// or removed. A consumer can then drop such an event without first updating its copy.
func (o *Organisation) NoteDeprecations(m lock.Model) {
	for name, consumer := range m.Consumers {
		for _, reference := range slices.Concat(consumer.Handles, consumer.Lifts) {
			from, event, _ := strings.Cut(reference, ":")
			producer := o.services[m.Imports[from].Service]
			if producer == nil || producer.text.Renamed()[event] != "" {
				continue
			}
			if e, exists := producer.model.Events[event]; !exists || e.Deprecated != "" {
				consumer.Retiring = append(consumer.Retiring, reference)
			}
		}
		m.Consumers[name] = consumer
	}
}

// AllowPreparedMoves turns the change of an event's topic into a warning if the event promises no
// order, and all its consumers read both topics.
func (o *Organisation) AllowPreparedMoves(changes []compat.Change, old, next lock.Model) {
	for i, c := range changes {
		e, existed := old.Events[c.Subject]
		isOrdered := e.Key != "" && e.Ordering != catalogue.OrderingNone
		if c.Rule == diag.TopicSame && existed && !isOrdered && o.isPrepared(c.Subject, old, next) {
			changes[i].Severity = diag.Warning
			changes[i].Help = "every listed consumer reads both topics; check that all are deployed"
		}
	}
}

func (o *Organisation) isPrepared(event string, old, next lock.Model) bool {
	from, to := old.Events[event].Topic, next.Events[event].Topic
	for name, c := range old.Consumers {
		readsBoth := slices.Contains(c.ExtraTopics, to) &&
			slices.Contains(next.Consumers[name].ExtraTopics, from)
		if slices.Contains(slices.Concat(c.Handles, c.Lifts), event) && !readsBoth {
			return false
		}
	}
	return !slices.ContainsFunc(o.index().subscribers(old, event), func(s subscription) bool {
		return s.service.Service != old.Service && (!s.reads(from) || !s.reads(to))
	})
}

// reads reports whether the consumer would receive the event on a topic. An AsyncAPI document
// repeats the message for each topic.
func (s subscription) reads(topic string) bool {
	return slices.Contains(s.consumer.ExtraTopics, topic) ||
		slices.ContainsFunc(s.consumer.Received(), func(e *catalogue.Event) bool {
			return e.Name == s.Name && s.service.covers(e, topic)
		})
}
