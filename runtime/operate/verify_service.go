package operate

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/internal/broker"
	"github.com/outboxgen/outboxgen/runtime/internal/environ"
	"github.com/outboxgen/outboxgen/runtime/internal/presence"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/multistore"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/survey"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/verify"
	"github.com/outboxgen/outboxgen/runtime/service"
)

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
		return v.checker().Transport(ctx, v.serviceConfig())
	}
	if v.Publisher != nil {
		err = v.checker().ReportFindings("broker", v.checkWiredPublisher(ctx))
	}
	switch {
	case err != nil, len(v.Consumers) == 0, !v.connect && v.Publisher != nil:
		return err
	case !v.connect:
		return v.warn("consumers", []string{"key order was not checked; pass --consumers"})
	}
	return v.checker().ReportFindings("consumers", v.checkWiredConsumers(ctx))
}

func (v *verification) schemas(ctx context.Context) error {
	return v.checker().Schemas(ctx, v.serviceConfig())
}

func (v *verification) checker() verify.Checker {
	return verify.Checker{Store: v.Store, Report: v.report, Warn: v.warn}
}

// rights warns of missing grants that let a rolling deploy lose events. They are not problems,
// because the consumers may use another database role than this command.
func (v *verification) rights(ctx context.Context) error {
	reader := survey.NewReader(v.Store, nil)
	_, receives := v.Service.Transport.(broker.Receiving)
	var warnings []string
	for n, name := range reader.ConsumerNames() {
		announces := n == 0 && (receives || v.sharesReceiver())
		rights := presence.NewRights(reader.Pauser(name), announces)
		// The program may have given the consumer its own connection.
		if c := v.Service.Handlers.Consumer(name); c != nil && c.Handled && v.member == nil {
			rights = cmp.Or(presence.NewRights(c.Inbox, announces), rights)
		}
		if rights == nil {
			continue
		}
		missing, _ := rights.Check(ctx) // the database may be a read-only replica
		for _, g := range missing {
			warnings = append(warnings, "consumer "+name+": "+g.Risk+"; "+g.Fix)
		}
	}
	if len(warnings) == 0 {
		return nil
	}
	return v.warn("rights", warnings)
}
