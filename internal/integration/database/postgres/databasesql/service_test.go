//go:build servers

package databasesql_test

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	plain "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/tcpproxy"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
	local "github.com/outboxgen/outboxgen/runtime/publish/local"
	"github.com/outboxgen/outboxgen/runtime/reconcile"
)

// Enqueue takes the concrete transaction type, so passing a pool does not compile.
var _ func(*events.Store, context.Context, *sql.Tx, ...events.Event) (
	[]outbox.ID, error) = (*events.Store).Enqueue

type service struct{}

func (service) HandleThingHappenedV1(
	ctx context.Context, tx events.WitnessTx, e events.ThingHappenedV1,
) error {
	_, err := tx.EnqueueChoreWriteV1(ctx, events.ChoreWriteV1{N: e.N})
	return err
}

func (service) RunChoreWriteV1(
	ctx context.Context, tx events.ChoreWriteTx, a events.ChoreWriteV1,
) error {
	_, err := tx.EnqueueStrayHappenedV1(ctx, events.StrayHappenedV1{N: a.N})
	return err
}

func request() idempotency.Request {
	return idempotency.Request{Scope: "caller", Key: uuid.NewString()}
}

func TestRequestReachesConsumerAndJob(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t, serializable, "bytea_output = escape", "TimeZone = 'Asia/Tokyo'",
			"DateStyle = German").connect(1)
		ctx, repeated := t.Context(), request()
		for range 2 {
			_, err := w.store.DoThingCreate(ctx, repeated,
				func(ctx context.Context, tx events.ThingCreateTx) ([]byte, error) {
					e := events.ThingHappenedV1{Entity: "a", N: 7}
					_, err := tx.EnqueueThingHappenedV1(ctx, e)
					return nil, err
				})
			w.must(err)
		}
		relay, err := outbox.NewRelay(w.store, local.NewPublisher(local.PublisherConfig{},
			events.NewWitness(w.store, service{})), outbox.Config{})
		w.must(err)
		_, err = relay.RunOnce(ctx)
		w.must(err)
		runner, err := jobs.NewRunner(w.store, jobs.Config{}, events.ChoresQueue(service{}))
		w.must(err)
		_, err = runner.RunOnce(ctx)
		w.must(err)
		outboxtest.RequirePublished(t, w.store, events.StrayHappenedV1{N: 7})
	}, direct, pooled, bun)
}

func TestBulkEnqueueKeepsOrderAndText(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		var list []events.Event
		var want []outbox.Event
		for n, key := range []string{"NULL", `a"b\`, "{x,y}", " '; -- ", "ü\n", `\x00`} {
			list = append(list, events.ThingHappenedV1{Entity: key, N: int64(n)},
				events.StrictHappenedV1{Entity: key})
		}
		for range 12 { // more than one statement holds
			list = append(list, events.StrayHappenedV1{Entity: strings.Repeat("x", 400_000)})
		}
		for _, e := range list {
			want = append(want, e)
		}
		w.must(w.transact(t.Context(), func(tx *sql.Tx) error {
			_, err := w.store.Enqueue(t.Context(), tx, list...)
			w.must(err)
			outboxtest.RequireEnqueued(t, w.store, tx, want...)
			return nil
		}))
		w.expect(`SELECT count(*) FROM outbox
			WHERE key = convert_from(payload, 'UTF8')::json->>'entity'`, 12)
		w.expect(`SELECT n FROM (SELECT policy, row_number() OVER (ORDER BY seq) AS n FROM outbox
			WHERE key <> '') AS keyed WHERE policy = 'strict' ORDER BY n`, 2, 4, 6, 8, 10, 12)
	}, direct, pooled, bun)
}

func TestDriversShareTables(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w, ctx, e := r.create(t), t.Context(), events.ThingHappenedV1{Entity: "a", N: 1}
		pool, err := pgxpool.New(ctx, w.url)
		w.must(err)
		defer pool.Close()
		other := plain.NewStore(pool)
		w.must(pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			_, err := other.Enqueue(ctx, tx, plain.ThingHappenedV1(e))
			return err
		}))
		outboxtest.RequirePublished(t, w.store, e)
		w.must(w.transact(ctx, func(tx *sql.Tx) error {
			_, err := w.store.Enqueue(ctx, tx, e)
			return err
		}))
		outboxtest.RequirePublished(t, other, plain.ThingHappenedV1(e))

		m := outboxtest.Message(t, e)
		_, err = events.NewWitness(w.store, service{}).Handle(ctx, m)
		w.must(err)
		if got, err := plain.NewWitness(other, nil).Handle(ctx, m); got != inbox.OutcomeDuplicate {
			t.Errorf("the pgx consumer reported %v, %v, want a duplicate", got, err)
		}
	}, direct)
}

func TestReconcileRepairsMissingEvents(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w, id := r.create(t), uuid.New()
		w.exec(fmt.Sprintf(`CREATE TABLE charges AS
			SELECT '%s'::uuid AS id, now() - interval '1 hour' AS created_at`, id))
		repair := w.store.RepairChargeCreatedV1(
			func(_ context.Context, _ *sql.Tx, key string) (events.ChargeCreatedV1, error) {
				return events.ChargeCreatedV1{ID: uuid.MustParse(key)}, nil
			})
		program := servicetest.OnStore(w.store, events.PayloadTypes()...)
		program.Repairs = []reconcile.Repair{repair}
		servicetest.Command(t, program, "reconcile --repair --write --reason test")
		outboxtest.RequirePublished(t, w.store, events.ChargeCreatedV1{ID: id})
	}, direct)
}

func TestListenerHearsOtherProcesses(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
		defer cancel()
		p := eventstore.ListenParams{Ring: cancel, Ready: sync.OnceFunc(func() {
			_, err := parts.Of(w.connect(1).store).Notify(ctx, eventstore.NotifyParams{})
			w.must(err)
		})}
		_, err := parts.Of(w.store).Listen(ctx, p)
		if r.driver != "pgx" {
			if !strings.Contains(fmt.Sprint(err), "SetListenURL") {
				t.Errorf("got %v, want advice", err)
			}
			w.store.SetListenURL(w.url)
			_, err = parts.Of(w.store).Listen(ctx, p)
		}
		if ctx.Err() != context.Canceled || w.db.Stats().InUse != 0 {
			t.Errorf("got %v with %d connections in use, want a wake-up", err, w.db.Stats().InUse)
		}
		w.expect("SELECT count(*) FROM pg_listening_channels()", 0)
	}, direct)
}

func TestStoreRecoversFromSilentConnections(t *testing.T) {
	each(t, func(t *testing.T, r route) {
		w := r.create(t)
		address, err := url.Parse(w.url)
		w.must(err)
		proxy := tcpproxy.New(t, address.Host)
		defer proxy.Cut()
		address.Host = proxy.Address()
		w.url = address.String()
		store := w.connect(5).store
		list := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := parts.Of(store).ListShards(ctx, eventstore.ListShardsParams{})
			return err
		}
		w.must(list(time.Minute))
		proxy.Silence()
		if list(100*time.Millisecond) == nil {
			t.Error("a silent connection answered")
		}
		w.must(list(time.Minute))
	}, direct)
}
