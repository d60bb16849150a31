//go:build servers

package remedies

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// errNeedsRelease has the delay that the schema registry's codec asks for.
var errNeedsRelease = outbox.RetryAfter(outbox.Held(relayed.ErrNeedsRelease), 30*time.Second)

var topicCauses = causes{
	survey.NoRelay: {
		local(func(s *scene) { s.enqueueEvents("a") }),
		onKafka(func(s *scene) {
			s.enqueueEvents("a")
			s.start(simulate.Roles("consume"))
		}),
	},
	survey.RelayIsWaiting: {onKafka(func(s *scene) {
		s.enqueueEvents("a")
		s.start(s.broken(faulty{connect: errRefused}))
		simulate.Pass(time.Minute)
	})},
	survey.TopicUnreachable: {onKafka(publishFails(errRefused, "a", "b"))},
	survey.RefusedEvents: {
		onKafka(publishFails(errRates, "a", "b")),
		local(handlerFails(errRates, inbox.PolicyDefault, "a", "b")),
	},
	survey.RetryingEvents: {local(func(s *scene) {
		s.enqueueEvent("", 1)
		s.failure, s.want = errRates, []string{"1"}
		s.start(withoutRetries)
	})},
	survey.OldEvents: {onKafka(func(s *scene) {
		s.enqueueEvents("a")
		hang := func(context.Context) error { return s.awaitFix(s.Context()) }
		s.start(s.broken(faulty{publish: hang}))
	})},
	survey.OverdueEvent: {local(func(s *scene) {
		label := s.store.Event(outbox.After(time.Second))
		s.store.Exec(`UPDATE outbox_delayed SET payload =
				CAST('{"charge_id":"00000000-0000-0000-0000-000000000001"}' AS blob);
			CREATE TRIGGER kept BEFORE DELETE ON outbox_delayed
			BEGIN SELECT RAISE(ABORT, '` + label + ` is kept'); END`)
		s.fix, s.want = func() { s.store.Exec("DROP TRIGGER kept") }, []string{"1"}
		s.start()
	})},
	survey.NeedsRelease: {onKafka(publishFails(errNeedsRelease, "a"))},
	survey.DeadLetters: {
		onKafka(publishFails(outbox.Permanent(errRates), "a", "b")),
		onKafka(publishFails(outbox.Permanent(broker.TooLarge(errRates)), "a")),
	},
	survey.HeldByDeadLetter: {
		onKafka(publishFails(outbox.Permanent(errRates), "a")),
		onKafka(publishFails(outbox.Permanent(errRates), "a", "b")),
	},
	survey.HeldByFailingConsumer: {local(handlerFails(errRates, inbox.PolicyBlock, "a", "b"))},
	survey.BlockedByConsumer: {
		local(handlerGivesUp("a")), local(handlerGivesUp("a", "b")),
		local(independently(handlerGivesUp("a"))), local(independently(handlerGivesUp("a", "b"))),
	},
}

// publishFails has the broker refuse the first event of each key.
func publishFails(err error, keys ...string) func(*scene) {
	return func(s *scene) {
		s.enqueueEvents(keys...)
		s.start(withoutRetries, s.refusing(err))
		s.awaitRows(len(keys), "outbox WHERE last_error <> ''")
	}
}

// handlerFails has the consumer fail on the first event of each key.
func handlerFails(err error, policy inbox.Policy, keys ...string) func(*scene) {
	return func(s *scene) {
		s.failure, s.changes = err, append(s.changes, withoutRetries, onFailure(policy))
		s.enqueueEvents(keys...)
		s.start()
		simulate.Pass(30 * time.Second)
	}
}

// handlerGivesUp has the first event of each key hold that key for an operator.
func handlerGivesUp(keys ...string) func(*scene) {
	return handlerFails(outbox.Permanent(errRates), inbox.PolicyDefault, keys...)
}

// independently gives the consumer its own copies of the events, without a broker.
func independently(provoke func(*scene)) func(*scene) {
	return func(s *scene) {
		s.changes = append(s.changes, func(c *service.Config) {
			c.Transport = outboxlocal.NewTransport(outboxlocal.TransportConfig{
				Publisher: outboxlocal.PublisherConfig{Independent: true, Logger: c.Logger},
			})
		})
		provoke(s)
	}
}
