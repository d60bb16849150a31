//go:build servers

package failover_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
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

// revokeFunction takes a function of the server away from every role.
func (w *world) revokeFunction(name string) {
	w.exec(`DO $$ BEGIN EXECUTE (SELECT string_agg(
			format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', oid::regprocedure), ';')
		FROM pg_proc WHERE proname = '` + name + `'); END $$`)
}

func TestRoleWithoutLogicalMessagesWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	for name, d := range drivers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, d.fixture)
			w.revokeFunction(barrierWrite)
			writer, reader := d.connect(t, w.db.URL), d.connect(t, w.serviceRole())
			job := uuid.New()
			must(t, writer.enqueueJob(t.Context(), job))

			for _, act := range []func(context.Context) error{
				reliances["a duplicate"](t, writer, reader),
				func(ctx context.Context) error { return reader.enqueueJob(ctx, job) },
			} {
				must(t, act(t.Context()))
				w.checkWaits(act, 0)
			}
			if got := w.count("pg_largeobject_metadata"); got != 0 {
				t.Errorf("got %d large objects, want none", got)
			}
		})
	}
}

func TestRoleThatCannotWaitIsRefusedOnlyIfCommitsShowEarly(t *testing.T) {
	t.Parallel()
	d := drivers["pgx"]
	w := newWorld(t, d.fixture)
	w.revokeFunction(barrierWrite)
	w.revokeFunction("lo_create")
	url := w.serviceRole()
	const problem = "PROBLEM  replication: the role cannot wait"

	for setting, isRefused := range map[string]bool{"on": false, "off": true} {
		url := url + "&synchronous_commit=" + setting
		act := reliances["a replayed response"](t, d.connect(t, w.db.URL), d.connect(t, url))
		if err := act(t.Context()); errors.Is(err, replication.ErrDenied) != isRefused {
			t.Errorf("with synchronous_commit %s: got the error %v", setting, err)
		}
		if out := w.command(url, "verify"); strings.Contains(out, problem) != isRefused {
			t.Errorf("with synchronous_commit %s, verify prints:\n%s", setting, out)
		}
	}
}
