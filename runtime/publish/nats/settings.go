package outboxnats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// streamProblems lists the settings with which a stream loses or refuses events, each in the form
// "message: fix".
func streamProblems(c jetstream.StreamConfig) []string {
	return slices.Concat(streamRefusals(c), streamLosses(c), streamLimits(c))
}

// streamRefusals lists the settings with which no publish succeeds.
func streamRefusals(c jetstream.StreamConfig) (problems []string) {
	add := problemList(&problems)
	add(c.NoAck, "it sends no acknowledgements, so publishing never succeeds: set NoAck to "+
		"false")
	add(c.Sealed, "it is sealed: publish to another stream")
	return problems
}

// streamLosses lists the settings with which a restart or ordinary running loses events. The relay
// holds the topics of such a stream.
func streamLosses(c jetstream.StreamConfig) (problems []string) {
	add := problemList(&problems)
	add(c.Storage == jetstream.MemoryStorage, "its stream keeps messages in memory and loses "+
		"them on restart: recreate it with FileStorage")
	add(c.Retention == jetstream.InterestPolicy, "its stream has InterestPolicy, which drops "+
		"messages published while there is no consumer: set Retention to LimitsPolicy")
	add(c.PersistMode == jetstream.AsyncPersistMode, "its stream acknowledges messages before "+
		"writing them, so a crash loses events: recreate it without AsyncPersistMode")
	add(c.MaxMsgsPerSubject == 1 && !c.DiscardNewPerSubject, "its stream keeps only the last "+
		"message of a subject: set MaxMsgsPerSubject to -1")
	return problems
}

// streamLimits lists the size limits at which a stream removes unhandled messages.
func streamLimits(c jetstream.StreamConfig) (problems []string) {
	add := problemList(&problems)
	full := c.MaxMsgs > 0 || c.MaxBytes > 0
	add(full && c.Discard != jetstream.DiscardNew, "once it is full it removes the oldest "+
		"messages, handled or not: set Discard to DiscardNew, so that events wait in the outbox")
	add(c.MaxMsgsPerSubject > 1 && !c.DiscardNewPerSubject, "it keeps %d messages per subject, "+
		"handled or not: set MaxMsgsPerSubject to -1", c.MaxMsgsPerSubject)
	return problems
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
