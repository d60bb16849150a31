//go:build servers

package remedies

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	personal "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

var processCauses = causes{
	survey.DatabaseLocked: {local(func(s *scene) {
		s.enqueueEvents("a")
		locker := servicetest.Launch(s, func(ctx context.Context) error {
			return s.store.Transact(ctx, func(*sql.Tx) error { return s.awaitFix(ctx) })
		})
		simulate.Pass(time.Second)
		s.fix = func() {
			s.Must(locker.Wait())
			s.start()
		}
	})},
	survey.CredentialsRejected: {
		onKafka(publishFails(errors.Join(errRefused, transport.ErrCredentials), "a", "b")),
	},
	survey.BrokerSettings: {onKafka(func(s *scene) {
		finding := transport.Finding{Severity: transport.Problem, Message: "it has no replica"}
		s.start(s.broken(faulty{findings: []transport.Finding{finding}}))
	})},
	// Only the producer can repair a loss. The consumer cannot see that, so it reports for a day.
	survey.LostMessages: {onKafka(func(s *scene) {
		subscriberWaits(func(ctx context.Context) {
			env.From(ctx).ReportLoss("charges", "messages have expired")
		})(s)
		s.fix = func() {
			s.replica.Stop()
			simulate.Pass(25 * time.Hour)
			s.start()
		}
	})},
	survey.PruningFails: {local(pauseMaintenance), inStores(pauseMaintenance)},

	survey.MissingEvents: {reconciling(func(s *scene, _ func(string)) { s.want = []string{"1"} })},
	survey.ReconcileFails: {reconciling(func(s *scene, exec func(string)) {
		exec("ALTER TABLE charges RENAME TO moved")
		s.fix = func() { exec("DELETE FROM moved; ALTER TABLE moved RENAME TO charges") }
	})},
}

func pauseMaintenance(s *scene) {
	s.start(func(c *service.Config) { c.Relay.PauseMaintenance = true })
	s.fix = func() {
		s.replica.Stop()
		s.start()
	}
}

// reconciling returns a cause in a service of the fixture personal, in which the row with the
// number 1 has no event. Publishing that event counts as its work, which the scene's store records.
func reconciling(provoke func(s *scene, exec func(statement string))) cause {
	return local(func(s *scene) {
		db, err := sql.Open("sqlite", s.Create("personal").Location.URL)
		s.Must(err)
		s.Cleanup(func() { _ = db.Close() })
		exec := func(statement string) {
			_, err := db.Exec(statement)
			s.Must(err)
		}

		exec(fixtures.Schema("sqlite/personal") + `;
			CREATE TABLE charges (id uuid PRIMARY KEY, created_at timestamptz);
			CREATE TABLE "order" ("Order Number" bigint PRIMARY KEY, "when" timestamptz)`)
		exec(fmt.Sprintf("INSERT INTO charges VALUES ('%s', '%s')",
			uuid.UUID{15: 1}, time.Now().UTC().Format(time.RFC3339)))
		simulate.Pass(time.Hour)
		provoke(s, exec)

		store := personal.NewStore(db)
		program := servicetest.OnStore(polled{storetest.Of(store)}, personal.PayloadTypes()...)
		program.Repairs = []reconcile.Repair{store.RepairChargeCreatedV1(rebuildCharge)}
		s.command = func(line string) string { return servicetest.Command(s, program, line) }

		relay := program.Service
		relay.Metrics = droppedMetrics{} // a service reconciles only if it has metrics
		relay.Handlers.Service = store.DeclaredHandlers().Service
		relay.Roles, relay.Transport = []string{"relay"}, servicetest.Publishing(recorder{s})
		relay.Logger = slog.New(slog.NewTextHandler(s.Output(), nil))
		servicetest.Start(s, relay)
	})
}

func rebuildCharge(
	_ context.Context, _ *sql.Tx, key string,
) (e personal.ChargeCreatedV1, err error) {
	e.ID, err = uuid.Parse(key)
	return e, err
}

type droppedMetrics struct{}

func (droppedMetrics) Observe(metrics.Measurement) {}

// recorder publishes an event by recording its key as an effect.
type recorder struct{ scene *scene }

func (r recorder) Publish(ctx context.Context, m *outbox.Message) error {
	return r.scene.store.Transact(ctx,
		func(tx *sql.Tx) error { return simulate.Record(ctx, tx, m.Key) })
}

// polled is a store that does not watch its file for commits, which is slow to simulate.
type polled struct{ *storetest.Store }

func (s polled) Parts() storage.Parts { return s.ReplacedBy(s) }

func (polled) Listen(context.Context, eventstore.ListenParams) (eventstore.ListenResult, error) {
	return eventstore.ListenResult{}, eventstore.ErrUnsupported
}
