package service

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// link is one transport with its part of the topology. A service has one link, or one for each
// transport of its router.
type link struct {
	transport transport.Transport
	topology  transport.Topology
	name      string        // for the log
	recheck   chan struct{} // see recheckBroker
	// awaitTopology calls Transport.Ensure once for all roles. Run sets it.
	awaitTopology func(context.Context) error
}

// router is the transport that transport.NewRouter returns.
type router interface {
	Split(transport.Topology) iter.Seq2[transport.Transport, transport.Topology]
	Join([]outbox.Publisher) outbox.Publisher
}

func linksOf(t transport.Transport, topology transport.Topology) (links []*link) {
	add := func(t transport.Transport, topology transport.Topology, name string) {
		links = append(links,
			&link{transport: t, topology: topology, name: name, recheck: make(chan struct{}, 1)})
	}
	r, ok := t.(router)
	if !ok {
		add(t, topology, "the broker")
		return links
	}

	for t, part := range r.Split(topology) {
		if topics := part.AllTopics(); len(topics) > 0 {
			add(t, part, "the broker of "+strings.Join(topics, ", "))
		} else {
			add(t, part, "a broker without topics")
		}
	}
	return links
}

func (l *link) check(ctx context.Context) ([]transport.Finding, error) {
	return l.transport.Check(ctx, l.topology)
}

func (l *link) consumersNamed(names []string) []transport.Consumer {
	return slices.DeleteFunc(slices.Clone(l.topology.Consumers),
		func(c transport.Consumer) bool { return !slices.Contains(names, c.Name) })
}

// keepTrying calls run again after each failure, so that one link does not end the process that
// serves the others. It returns the error of the only link, and that of an unusable database.
func (s *Service) keepTrying(ctx context.Context, l *link, run func() error) error {
	for attempt := 1; ; attempt++ {
		err := run()
		isFinal := len(s.links) == 1 || errors.Is(err, outbox.ErrUnusable)
		if err == nil || ctx.Err() != nil || isFinal {
			return err
		}

		s.log().ErrorContext(ctx, l.name+" failed; the other transports continue",
			"error", err, "attempt", attempt)
		ready := s.config.Health.Starting(l.name)
		isRunning := waits.Sleep(ctx, waits.Backoff(attempt, time.Second, 30*time.Second))
		ready()
		if !isRunning {
			return err
		}
	}
}

// afterCalls returns a function whose nth call calls f. It is safe for concurrent use.
func afterCalls(n int, f func()) func() {
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			f()
		}
	}
}
