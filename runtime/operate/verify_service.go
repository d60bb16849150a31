package operate

import (
	"context"
	"errors"
	"strings"

	"github.com/outboxgen/outboxgen/runtime/internal/environ"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/multistore"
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
