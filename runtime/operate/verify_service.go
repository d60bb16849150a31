package operate

import (
	"cmp"
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/runtime/verify"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// program checks the environment and the handlers.
func (v *verification) program() {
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
	v.warn("environment", broker.UnknownVariables(s.Variables)...)
	if v.isBound() {
		v.report("handlers", handlerProblems(s)...)
	}
}

// migrations checks the service's own migrations.
func (v *verification) migrations(ctx context.Context) {
	if v.Service.CheckMigrations == nil {
		return
	}
	if pending := v.Service.CheckMigrations(ctx); pending != nil {
		v.report("migrations", v.directed(pending))
	} else {
		v.report("migrations")
	}
}

// directed returns an error's text, with any advice to run migrate directed to the call's store.
func (c *call) directed(err error) string {
	if c.member == nil {
		return err.Error()
	}
	return multistore.Direct(err, "--store "+c.member.Name)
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
func (v *verification) broker(ctx context.Context) {
	if v.Service.Transport != nil {
		v.checker().Transport(ctx, v.serviceConfig())
	}
}

func (v *verification) checker() verify.Checker {
	return verify.Checker{Store: v.Store, Report: v.report, Warn: v.warn}
}

// rights warns of missing grants that let a rolling deploy lose events. They are not problems,
// because the consumers may use another database role than this command.
func (v *verification) rights(ctx context.Context) {
	reader := survey.NewReader(v.Store, nil)
	hasAnnouncer := false
	for _, name := range reader.ConsumerNames() {
		c := v.Service.Handlers.Consumer(name)
		var topics []string
		if c != nil && c.Inbox != nil {
			topics = c.Inbox.Config().Topics
		}
		_, receives := broker.DeliveryOf(v.Service.Transport, topics)
		announces := receives && !hasAnnouncer
		hasAnnouncer = hasAnnouncer || receives

		rights := presence.NewRights(reader.Pauser(name), announces)
		// The program may have given the consumer its own connection.
		if c != nil && c.Handled && v.member == nil {
			rights = cmp.Or(presence.NewRights(c.Inbox, announces), rights)
		}
		if rights == nil {
			continue
		}
		missing, _ := rights.Check(ctx) // the database may be a read-only replica
		for _, g := range missing {
			v.warn("rights", "consumer "+name+": "+g.Risk+"; "+g.Fix)
		}
	}
}

// functions reports a maintenance function whose schema has been renamed or copied.
func (v *verification) functions(ctx context.Context) {
	all, err := pgcatalog.MisdirectedFunctions(ctx, v.Store.Postgres)
	if err != nil {
		v.warn("pruning", err.Error())
		return
	}
	for _, f := range all {
		remedy := f.Remedy
		if v.member != nil {
			remedy = "migrate" + v.storeFlag()
		}
		problem := "the function " + f.Name + " looks for its tables in another schema; run "
		v.report("pruning", problem+remedy)
	}
}
