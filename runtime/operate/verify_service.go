package operate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/environ"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/multistore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// transportTimeout limits the check of all topics and subscriptions.
const transportTimeout = 30 * time.Second

// program checks the environment, the handlers and the service's own migrations.
func (v *verification) program(ctx context.Context) (err error) {
	s := v.serviceConfig()
	if s.Transport != nil {
		s.Variables = append(s.Variables, s.Transport.Variables()...)
	}
	if s.Stores != nil {
		s.Variables = append(s.Variables, multistore.Variables...)
	}
	if s.Codec != nil {
		s.Variables = append(s.Variables, s.Codec.Variables()...)
	}
	if warnings := environ.Unknown(s.Variables); len(warnings) > 0 {
		err = v.warn("environment", warnings)
	}
	if warnings := v.unwired(); len(warnings) > 0 {
		err = errors.Join(err, v.warn("handlers", warnings))
	}
	if v.isBound() {
		err = errors.Join(err, v.report("handlers", handlerProblems(s)...))
	}
	return errors.Join(err, v.migrations(ctx))
}

func (v *verification) migrations(ctx context.Context) error {
	if v.Service.CheckMigrations == nil {
		return nil
	}
	if pending := v.Service.CheckMigrations(ctx); pending != nil {
		return v.report("migrations", v.directed(pending))
	}
	return v.report("migrations")
}

// directed returns an error's text, with any advice to run migrate directed to the call's store.
func (c *call) directed(err error) string {
	if c.member == nil {
		return err.Error()
	}
	return multistore.Direct(err.Error(), "--store "+c.member.Name)
}

func handlerProblems(s service.Config) (problems []string) {
	if err := s.Handlers.Check(); err != nil {
		problems = strings.Split(err.Error(), "\n")
	}
	for _, c := range s.Handlers.Consumers {
		if c.Handled && s.Transport == nil {
			problems = append(problems,
				"consumer "+c.Name+" has no broker; set service.Config.Transport")
		}
	}
	return problems
}

// broker checks the topics and the subscriptions.
func (v *verification) broker(ctx context.Context) (err error) {
	if v.Service.Transport != nil {
		return v.checkTransport(ctx, v.serviceConfig())
	}
	if v.Publisher != nil {
		err = v.reportFindings("broker", v.checkWiredPublisher(ctx))
	}
	switch {
	case err != nil, len(v.Consumers) == 0, !v.connect && v.Publisher != nil:
		return err
	case !v.connect:
		return v.warn("consumers", []string{"key order was not checked; pass --consumers"})
	}
	return v.reportFindings("consumers", v.checkWiredConsumers(ctx))
}

func (v *verification) checkTransport(ctx context.Context, s service.Config) error {
	defer func() { _ = s.Transport.Close() }() // nothing was published
	ctx, cancel := context.WithTimeout(ctx, transportTimeout)
	defer cancel()
	topology := s.Topology()
	found, err := s.Transport.Check(ctx, topology)
	if err != nil {
		return v.reportFindings("broker",
			append(found, findingsOf(transport.Problem, err.Error())...))
	}
	var broker, consumers []transport.Finding
	for _, f := range found {
		if f.Consumer == "" {
			broker = append(broker, f)
		} else {
			consumers = append(consumers, f)
		}
	}
	if !hasProblem(broker) && len(topology.Topics) > 0 {
		broker = append(broker, checkPublisher(ctx, s, topology)...)
	}
	broker = append(broker, checkAgeLimits(ctx, s, topology)...)
	if err := v.reportFindings("broker", broker); err != nil || len(topology.Consumers) == 0 {
		return err
	}
	return v.reportFindings("consumers", consumers)
}

// checkPublisher compares the sizes of the service's own events with their topics' limits.
func checkPublisher(
	ctx context.Context, s service.Config, t transport.Topology,
) []transport.Finding {
	t.Consumers = nil // or a transport that calls the handlers itself would announce a replica
	publisher, err := s.Transport.Publisher(ctx, t)
	if err != nil {
		return findingsOf(transport.Problem, err.Error())
	}
	own := slices.DeleteFunc(slices.Clone(s.Handlers.Types),
		func(e outbox.PayloadType) bool { return !t.Publishes(e.Topic) })
	problems, err := outbox.OversizedTypes(ctx, publisher, own)
	found := findingsOf(transport.Problem, problems...)
	if err != nil { // for example, the user may not read the settings
		found = append(found,
			findingsOf(transport.Warning, "sizes were not checked: "+err.Error())...)
	}
	return found
}

func findingsOf(severity transport.Severity, messages ...string) (found []transport.Finding) {
	for _, message := range messages {
		found = append(found, transport.Finding{Severity: severity, Message: message})
	}
	return found
}

func hasProblem(found []transport.Finding) bool {
	return slices.ContainsFunc(found,
		func(f transport.Finding) bool { return f.Severity != transport.Warning })
}

func (v *verification) reportFindings(check string, found []transport.Finding) error {
	var problems, warnings []string
	for _, f := range found {
		if f.Severity == transport.Warning {
			warnings = append(warnings, f.String())
		} else {
			problems = append(problems, f.String())
		}
	}
	if err := v.report(check, problems...); err != nil || len(warnings) == 0 {
		return err
	}
	return v.warn(check, warnings)
}
