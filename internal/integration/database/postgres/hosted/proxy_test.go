//go:build servers

package hosted_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/metrics"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"
	outboxpostgres "github.com/outboxgen/outboxgen/runtime/stores/postgres"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// listening receives a value whenever the relay reports that it gets notifications.
type listening chan struct{}

func (l listening) Observe(m metrics.Measurement) {
	if m.Metric == metric.Listening && m.Value == 1 {
		select {
		case l <- struct{}{}:
		default:
		}
	}
}

// downBroker keeps events pending, so that their store does not become idle.
type downBroker struct{ transport.Base }

func (b downBroker) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return b, nil
}

func (downBroker) Publish(context.Context, *outbox.Message) error { return outbox.ErrUnreachable }

// behindProxy returns a service whose server reports another process id than its connections do.
func behindProxy(t *testing.T, severalStores bool) service.Config {
	url := postgresenv.New(t).URL
	exec(t, open(t, "postgres", url), fixtures.Schema("postgresql/payments")+
		"CREATE FUNCTION pg_backend_pid() RETURNS integer RETURN 1;"+fmt.Sprintf(insertEvent, '1'))
	url += "&search_path=public,pg_catalog"
	c := service.Config{Transport: downBroker{}, Handlers: binding.Set{Service: events.Service}}
	if !severalStores {
		pool, err := pgxpool.New(t.Context(), url)
		must(t, err)
		t.Cleanup(pool.Close)
		c.Store = events.NewStore(pool)
		return c
	}
	c.Stores = &stores.Config{
		List: func(context.Context) ([]stores.Location, error) {
			return []stores.Location{{Name: "a", URL: url}}, nil
		},
		Open: func(_ context.Context, db *stores.Database) (stores.Opened, error) {
			pool, err := outboxpostgres.Pool(db)
			if err != nil {
				return stores.Opened{}, err
			}
			return stores.Opened{Store: events.NewStore(pool), Handlers: c.Handlers}, nil
		},
	}
	return c
}

func TestDirectConnectionFlagListensThroughAProxy(t *testing.T) {
	t.Parallel()
	for _, severalStores := range []bool{false, true} {
		c := operate.Config{Service: behindProxy(t, severalStores)}
		if !severalStores {
			eventually.True(t, "only the flag lets verify listen", func() bool {
				without, _ := servicetest.Try(t, c, "verify")
				with, _ := servicetest.Try(t, c, "verify --direct-connection")
				return strings.Contains(without, "goes through a pooler") &&
					strings.Contains(with, "ok       notifications")
			})
		}
		listens := make(listening, 1)
		c.Service.Metrics = listens
		stop := servicetest.Go(t, func(ctx context.Context) error {
			p := operate.Process{
				Args:   strings.Fields("run relay --listen off --direct-connection"),
				Stdout: io.Discard, Stderr: t.Output(),
			}
			if operate.Run(ctx, c, p) != operate.ExitOK {
				return errors.New("the command failed")
			}
			return nil
		})
		eventually.Receive(t, "a relay that listens", listens)
		stop()
	}
}

func TestGooseCheckNamesThePoolersSettingIfAPreparedStatementIsLost(t *testing.T) {
	t.Parallel()
	db := open(t, "pgx", postgresenv.New(t).URL)
	db.SetMaxOpenConns(1)
	exec(t, db, "CREATE TABLE versions AS SELECT 1 AS id, 1 AS version_id, true AS is_applied")
	check := service.GooseCheck(db, "versions", fstest.MapFS{"1_a.sql": {}})
	must(t, check(t.Context()))
	exec(t, db, "DEALLOCATE ALL") // as if a pooler had chosen another session
	err := check(t.Context())
	if !strings.Contains(fmt.Sprint(err), "default_query_exec_mode=exec") {
		t.Errorf("got %v, want the setting for a pooler", err)
	}
}

func TestGooseCheckAdvisesMigratingOnlyIfThatHelps(t *testing.T) {
	t.Parallel()
	url := postgresenv.New(t).URL
	for address, want := range map[string]bool{url: true, url + "&options=-cno_such%3D1": false} {
		check := service.GooseCheck(open(t, "pgx", address), "missing", fstest.MapFS{"1_a.sql": {}})
		err := check(t.Context())
		if err == nil || strings.Contains(err.Error(), "migrate") != want {
			t.Errorf("got %v, want an error whose advice to migrate is %v", err, want)
		}
	}
}
