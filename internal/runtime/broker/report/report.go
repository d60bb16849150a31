// Package report collects the findings of a transport's Check method. As in package broker, its API
// must stay compatible.
package report

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Report is the result of a check. The zero value is empty.
type Report struct {
	findings []transport.Finding
	err      error
}

// Result returns the findings, and the first error that left the check incomplete.
func (r *Report) Result() ([]transport.Finding, error) { return r.findings, r.err }

// About returns the subject for a consumer, a topic, both or neither.
func (r *Report) About(consumer, topic string) Subject { return Subject{r, consumer, topic} }

// CompareRetention warns of each consumer whose inbox forgets a topic's events before the broker
// does. The broker keeps them for ever if kept is not positive.
func (r *Report) CompareRetention(t transport.Topology, topic string, kept time.Duration) {
	text := "ever"
	if kept > 0 {
		text = kept.String()
	}
	for _, c := range t.Consumers {
		m, ok := c.Handler.(inbox.Maintained)
		if !ok || !slices.Contains(c.AllTopics(), topic) {
			continue
		}
		if own := m.Config().Retention; own > 0 && (kept <= 0 || kept > own) {
			r.About(c.Name, topic).Warning(fmt.Sprintf("the broker keeps messages for %s and the "+
				"inbox's retention is %v, so reading them again would park the older ones",
				text, own), "shorten the broker's retention, or lengthen the consumer's")
		}
	}
}

// Subject adds findings to a Report.
type Subject struct {
	report          *Report
	consumer, topic string
}

// Problem adds a finding that fails the verify command.
func (s Subject) Problem(message, fix string) { s.add(transport.Problem, message, fix) }

// Warning adds a finding that does not.
func (s Subject) Warning(message, fix string) { s.add(transport.Warning, message, fix) }

// CannotReadBack warns that the user lacks the right with which a relay notices lost events.
func (s Subject) CannotReadBack(fix string) {
	s.Warning("the relay may not read events back, so it cannot notice their loss", fix)
}

// Problems adds a problem for each text of the form "message: fix".
func (s Subject) Problems(texts []string) {
	for _, text := range texts {
		message, fix, _ := strings.Cut(text, ": ")
		s.Problem(message, fix)
	}
}

var packagePrefix = regexp.MustCompile(`^outbox[a-z]+: `)

// Error adds err, which may be nil, and has the form "message; fix" if the fix is known. It is a
// warning if its Warning method returns true. An outage or a failed authentication is not a
// finding, but leaves the check incomplete.
func (s Subject) Error(err error) {
	switch {
	case err == nil:
	case errors.Is(err, outbox.ErrUnreachable), errors.Is(err, transport.ErrCredentials):
		if s.report.err == nil {
			s.report.err = err
		}
	default:
		severity := transport.Problem
		if broker.IsWarning(err) {
			severity = transport.Warning
		}
		message, fix, _ := strings.Cut(packagePrefix.ReplaceAllString(err.Error(), ""), "; ")
		s.add(severity, message, fix)
	}
}

func (s Subject) add(severity transport.Severity, message, fix string) {
	s.report.findings = append(s.report.findings, transport.Finding{
		Severity: severity, Consumer: s.consumer, Topic: s.topic, Message: message, Fix: fix,
	})
}
