//go:build servers

package relay_test

import (
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

// TestTheDashboardCountsEveryDeadLetter runs the query of docs/operations/operating.md. A dead
// letter for which its key waits is in the outbox itself.
func TestTheDashboardCountsEveryDeadLetter(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	page, err := os.ReadFile("../../../../docs/operations/operating.md")
	w.must(err)
	_, sql, found := strings.Cut(string(page), "```sql\nSELECT o.pending")
	if !found {
		t.Fatal("docs/operations/operating.md has no query for a dashboard")
	}
	sql, _, _ = strings.Cut("SELECT o.pending"+sql, "```")
	w.enqueue(thing("a", 1), thing("a", 2), thing("b", 1))
	w.exec(`UPDATE outbox SET available_at = 'infinity' WHERE seq = (SELECT min(seq) FROM outbox)`)
	w.exec(`INSERT INTO outbox_dead (shard, seq, id, type, version, topic, key, payload,
		content_type, attempts, last_error, created_at, died_at)
		SELECT shard, seq, id, type, version, topic, key, payload, content_type, 1, '', created_at,
		now()
		FROM outbox WHERE seq = (SELECT max(seq) FROM outbox)`)
	var pending, dead int
	var oldest any
	w.must(w.pool.QueryRow(t.Context(), sql).Scan(&pending, &oldest, &dead))
	if pending != 2 || dead != 2 {
		t.Errorf("got %d pending and %d dead, want 2 and 2", pending, dead)
	}
}

// TestOperatorsLookWithoutWriting has transactions that are read-only, as on a standby.
func TestOperatorsLookWithoutWriting(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.enqueue(thing("a", 1))
	readOnly := connect(t, w.url, func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["default_transaction_read_only"] = "on"
	})
	for command, want := range map[string]string{"status": "@1", "dead list": "none"} {
		var out, errs strings.Builder
		code := operate.Run(t.Context(), servicetest.OnStore(events.NewStore(readOnly)),
			operate.Process{Args: strings.Fields(command), Stdout: &out, Stderr: &errs})
		if code != operate.ExitOK || !strings.Contains(out.String(), want) ||
			!strings.Contains(errs.String(), "read-only") {
			t.Errorf("%s: got exit code %d, and\n%s%s", command, code, &out, &errs)
		}
	}
}
