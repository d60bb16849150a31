package outboxnats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// streamProblems returns what about a stream loses events, or keeps them from being published. Each
// says how to mend it.
func streamProblems(c jetstream.StreamConfig) (problems []string) {
	add := problemList(&problems)
	add(c.NoAck, "it sends no acknowledgements, so publishing never succeeds: set NoAck to "+
		"false")
	add(c.Sealed, "it is sealed: publish to another stream")
	add(c.Storage == jetstream.MemoryStorage, "it keeps messages in memory and loses them on "+
		"restart: recreate it with FileStorage")
	add(c.Retention == jetstream.InterestPolicy, "it drops messages published while there "+
		"is no consumer: set Retention to LimitsPolicy")
	full := c.MaxMsgs > 0 || c.MaxBytes > 0
	add(full && c.Discard != jetstream.DiscardNew, "once it is full it removes the oldest "+
		"messages, handled or not: set Discard to DiscardNew, so that events wait in the outbox")
	add(c.MaxMsgsPerSubject > 0 && !c.DiscardNewPerSubject, "it keeps %d messages per subject, "+
		"handled or not: set MaxMsgsPerSubject to -1", c.MaxMsgsPerSubject)
	return problems
}

// warning is a finding that verify reports without failing.
type warning struct{ error }

func (warning) Warning() bool { return true }

// streamWarning describes a risk that the stream's owner may have chosen, or returns nil.
func streamWarning(c jetstream.StreamConfig) error {
	if c.PersistMode != jetstream.AsyncPersistMode {
		return nil
	}
	return warning{fmt.Errorf("outboxnats: stream %s acknowledges messages before writing them, "+
		"so a crash loses events: recreate it without AsyncPersistMode", c.Name)}
}

// consumerProblems describes the settings of a consumer with which a subscriber loses events.
func consumerProblems(c jetstream.ConsumerConfig) (problems []string) {
	add := problemList(&problems)
	add(c.AckPolicy != jetstream.AckExplicitPolicy, "its acknowledgement policy is %s: recreate "+
		"it with AckExplicitPolicy", c.AckPolicy)
	add(c.MaxDeliver > 0, "after %d deliveries messages would be lost: set MaxDeliver to -1",
		c.MaxDeliver)
	add(len(c.PriorityGroups) > 0, "priority groups are not supported: recreate it without "+
		"PriorityGroups, and use NewOrderedSubscriber for key order")
	add(c.HeadersOnly, "it delivers no payloads: set HeadersOnly to false")
	return problems
}

// problemList returns a function that adds a problem to a list if a condition is true.
func problemList(problems *[]string) func(bad bool, format string, args ...any) {
	return func(bad bool, format string, args ...any) {
		if bad {
			*problems = append(*problems, fmt.Sprintf(format, args...))
		}
	}
}

// uncovered returns those of the subjects that none of the patterns matches completely.
func uncovered(patterns, subjects []string) []string {
	return slices.DeleteFunc(slices.Clone(subjects), func(subject string) bool {
		return slices.ContainsFunc(patterns, func(p string) bool { return covers(p, subject) })
	})
}

// covers reports whether a pattern matches every subject that another one, or a subject, stands
// for.
func covers(pattern, subject string) bool {
	p, s := strings.Split(pattern, "."), strings.Split(subject, ".")
	for i, token := range p {
		switch {
		case i == len(s):
			return false
		case token == ">":
			return true
		case s[i] == ">", token != "*" && token != s[i]:
			return false
		}
	}
	return len(p) == len(s)
}
