package verify

import (
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// TransportTimeout limits the check of all topics and subscriptions.
const TransportTimeout = 30 * time.Second

// Transport checks the topics and the subscriptions, and closes the transport.
func (c Checker) Transport(ctx context.Context, s service.Config) {
	defer func() { _ = s.Transport.Close() }() // nothing was published
	ctx, cancel := context.WithTimeout(ctx, TransportTimeout)
	defer cancel()
	topology := s.Topology()
	found, err := s.Transport.Check(ctx, topology)
	if err != nil {
		c.ReportFindings("broker", append(found, FindingsOf(transport.Problem, err.Error())...))
		return
	}
	var broker, consumers []transport.Finding
	for _, f := range found {
		if f.Consumer == "" {
			broker = append(broker, f)
		} else {
			consumers = append(consumers, f)
		}
	}
	if !HasProblem(broker) && len(topology.Topics) > 0 {
		broker = append(broker, checkPublisher(ctx, s, topology)...)
	}
	broker = append(broker, checkAgeLimits(ctx, s, topology)...)
	c.ReportFindings("broker", broker)
	if len(topology.Consumers) > 0 {
		c.ReportFindings("consumers", consumers)
	}
}

// checkPublisher compares the sizes of the service's own events with their topics' limits.
func checkPublisher(
	ctx context.Context, s service.Config, t transport.Topology,
) []transport.Finding {
	t.ReadOnly = true
	t.Consumers = nil // or a transport that calls the handlers itself would announce a replica
	publisher, err := s.Transport.Publisher(ctx, t)
	if err != nil {
		return FindingsOf(transport.Problem, err.Error())
	}
	own := slices.DeleteFunc(slices.Clone(s.Handlers.Types),
		func(e outbox.PayloadType) bool { return !t.Publishes(e.Topic) })
	problems, err := outbox.OversizedTypes(ctx, publisher, own)
	found := FindingsOf(transport.Problem, problems...)
	if err != nil { // for example, the user may not read the settings
		found = append(found,
			FindingsOf(transport.Warning, "sizes were not checked: "+err.Error())...)
	}
	return found
}

// checkAgeLimits warns of topics that keep personal data for ever. It ignores errors: a broker may
// have no such setting, and Transport.Check reports missing topics and outages.
func checkAgeLimits(
	ctx context.Context, s service.Config, t transport.Topology,
) (found []transport.Finding) {
	for _, topic := range t.AllTopics() {
		personal := func(e outbox.PayloadType) bool { return e.Topic == topic && e.Personal() }
		if !slices.ContainsFunc(s.Handlers.Types, personal) {
			continue
		}
		if kept, err := s.Transport.Retention(ctx, topic); err == nil && kept <= 0 {
			found = append(found, transport.Finding{
				Severity: transport.Warning, Topic: topic,
				Message: "it carries personal data and has no age limit, so the data never expires",
				Fix:     "set a limit that exceeds the longest outage of a consumer",
			})
		}
	}
	return found
}

// Schemas compares the events that have a codec with their registered schemas.
func (c Checker) Schemas(ctx context.Context, s service.Config) {
	if s.Transport != nil {
		if err := s.Transport.CheckCodecs(s.Topology()); err != nil {
			c.Report("schemas", err.Error())
			return
		}
	}
	if s.Codec == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, TransportTimeout)
	defer cancel()
	found, err := s.Codec.Check(ctx)
	if err != nil {
		found = append(found, FindingsOf(transport.Problem, err.Error())...)
	}
	c.ReportFindings("schemas", found)
}
