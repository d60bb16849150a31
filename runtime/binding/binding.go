// Package binding lists a catalogue's consumers, queues and endpoints with their handlers. The
// generated Handlers.Bind returns a [Set], and package service runs it.
//
// The names that only generated code calls are outside the compatibility promise.
package binding

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Set describes everything that a catalogue declares, whether or not this program handles it.
type Set struct {
	Service   string
	Types     []outbox.PayloadType
	Imported  []string // the Types of other services, such as order.placed@1
	Consumers []Consumer
	Queues    []Queue
	Endpoints *Endpoints // nil if no endpoint has a route
	// Elsewhere lists the fields of the generated Handlers that another program runs.
	Elsewhere []string
	// RetainsEvents is set if the catalogue has a relay.retention.
	RetainsEvents bool
}

// Entry identifies a consumer, a queue or an endpoint in a Set.
type Entry struct {
	Name    string // as operators know it
	Field   string // in the generated Handlers
	Handled bool   // whether this program has the handler
}

// Consumer is a consumer of the catalogue.
type Consumer struct {
	Entry
	// Inbox may be replaced, for example by one with middleware. Unless the consumer is Handled,
	// only its configuration is used.
	Inbox inbox.Maintained
	// FormerTopics lists topics that the consumer's events have left, but that are not yet drained.
	FormerTopics []string
	// Group overrides the consumer's name at the broker. Changing it loses the consumer's position.
	Group string
}

// Queue is a job queue of the catalogue.
type Queue struct {
	Entry
	// Jobs is a jobs.Queue. It may be replaced, for example by one with middleware.
	Jobs any
}

// Endpoints are the catalogue's endpoints that have a route.
type Endpoints struct {
	Entry
	// Handler returns the routes. The observer may be nil.
	Handler func(*slog.Logger, metrics.Observer) http.Handler
	// Middleware, if set, wraps the routes.
	Middleware func(http.Handler) http.Handler
	// LacksScope reports that an endpoint has "scope: caller", but no function identifies callers.
	LacksScope bool
}

// AddConsumer is for generated code.
func (s *Set) AddConsumer(name, field string, handled bool, i inbox.Maintained) {
	c := Consumer{Name: name, Field: field, Handled: handled, Inbox: i}
	if i != nil {
		c.FormerTopics = i.Config().ExtraTopics
	}
	s.Consumers = append(s.Consumers, c)
}

// AddQueue is for generated code.
func (s *Set) AddQueue(name, field string, handled bool, queue any) {
	entry := Entry{Name: name, Field: field, Handled: handled}
	s.Queues = append(s.Queues, Queue{entry, queue})
}

// Consumer returns the named consumer, to change its settings, or nil if there is none.
func (s Set) Consumer(name string) *Consumer {
	for i := range s.Consumers {
		if s.Consumers[i].Name == name {
			return &s.Consumers[i]
		}
	}
	return nil
}

// Queue returns the named queue, to change its settings, or nil if there is none.
func (s Set) Queue(name string) *Queue {
	for i := range s.Queues {
		if s.Queues[i].Name == name {
			return &s.Queues[i]
		}
	}
	return nil
}

// Check returns an error unless everything either has a handler or is listed in Elsewhere. The
// error has one line for each problem.
func (s Set) Check() error {
	var errs []error
	var fields []string
	check := func(subject string, e Entry) {
		fields = append(fields, e.Field)
		switch elsewhere := slices.Contains(s.Elsewhere, e.Field); {
		case !e.Handled && !elsewhere:
			errs = append(errs, fmt.Errorf("%s has no handler; set Handlers.%s, or add %[2]q to "+
				"Handlers.Elsewhere if another program runs it", subject, e.Field))
		case e.Handled && elsewhere:
			errs = append(errs, fmt.Errorf("%s has a handler, but Handlers.Elsewhere lists %q; "+
				"remove one or the other", subject, e.Field))
		}
	}
	for _, c := range s.Consumers {
		check("consumer "+c.Name, c.Entry)
	}
	for _, q := range s.Queues {
		check("queue "+q.Name, q.Entry)
	}
	if e := s.Endpoints; e != nil {
		check("the endpoints' API", e.Entry)
		if e.Handled && e.LacksScope {
			errs = append(errs, errors.New(`an endpoint has "scope: caller"; set Handlers.Scope`))
		}
	}
	for _, field := range s.Elsewhere {
		if !slices.Contains(fields, field) {
			errs = append(errs,
				fmt.Errorf("unknown field %q in Handlers.Elsewhere; choose from %q", field, fields))
		}
	}
	return errors.Join(errs...)
}
