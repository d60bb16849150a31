//go:build servers

package failover_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
)

func (w *world) command(url, line string) string {
	store := drivers["pgx"].connect(w.T, url).store
	output, _ := servicetest.Try(w, servicetest.OnStore(store), line)
	return output
}

func TestStatusAndVerifySayThatCommitsWait(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "postgresql/payments")
	must(t, drivers["pgx"].connect(t, w.db.URL).enqueueJob(t.Context(), uuid.New()))
	w.exec("CREATE ROLE reader; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader")
	const cause, absence = "commits wait for a synchronous standby", "no worker runs it"

	if out := w.command(w.db.URL, "status"); strings.Contains(out, cause) ||
		!strings.Contains(out, absence) {
		t.Errorf("without a standby, status prints:\n%s", out)
	}

	w.loseStandby()
	for _, line := range []string{"status", "verify"} {
		out := w.command(w.db.URL+"&role=reader", line)
		if !strings.Contains(out, cause) || strings.Contains(out, absence) {
			t.Errorf("%s prints:\n%s", line, out)
		}
	}
}

func TestRevokedWaitStopsNoWorkAndIsReported(t *testing.T) {
	t.Parallel()
	d := drivers["pgx"]
	w := newWorld(t, d.fixture)
	w.exec(`CREATE ROLE service; GRANT ALL ON ALL TABLES IN SCHEMA public TO service;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO service;
		REVOKE ALL ON ALL FUNCTIONS IN SCHEMA pg_catalog FROM service;
		DO $$ BEGIN EXECUTE (SELECT string_agg(
				format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', oid::regprocedure), ';')
			FROM pg_proc WHERE proname = 'pg_logical_emit_message'); END $$`)
	url := w.db.URL + "&role=service"
	act := reliances["a replayed response"](t, d.connect(t, url), d.connect(t, url))
	const warning = "WARNING  replication: the role may not call pg_logical_emit_message"
	if out := w.command(url, "verify"); strings.Contains(out, warning) {
		t.Errorf("without synchronous commits, verify prints:\n%s", out)
	}

	standby, err := w.server.StartStandby(t.Context(), true)
	must(t, err)
	t.Cleanup(func() { _ = standby.Stop() })
	eventually.Succeeds(t, func() error { return act(t.Context()) }) // the server has restarted
	eventually.True(t, "verify warns", func() bool {
		return strings.Contains(w.command(url, "verify"), warning)
	})
}
