//go:build servers

package relay_test

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
)

// TestTheDocumentedRightsOfOperatorsSuffice runs commands as a role that may only look, and then as
// one that may change events.
func TestTheDocumentedRightsOfOperatorsSuffice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.enqueue(manyThings(2)...)
	const tables = "outbox, outbox_delayed, outbox_relay, outbox_shard, outbox_dead, " +
		"outbox_action, inbox, inbox_attempt, inbox_dead"
	role := w.role()
	store := events.NewStore(w.as(role))
	run := func(want int, lines ...string) {
		t.Helper()
		for _, line := range lines {
			var out strings.Builder
			code := operate.Run(t.Context(),
				servicetest.OnStore(store, events.PayloadTypes()...),
				operate.Process{
					Args: strings.Fields(line), Stdout: &out, Stderr: &out, User: "ada",
				})
			if code != want {
				t.Errorf("%s: got exit code %d, want %d\n%s", line, code, want, &out)
			}
		}
	}
	// These are the rights that docs/reference/rights.md names.
	w.exec(`GRANT SELECT ON ` + tables + ` TO ` + role + `;
		GRANT SELECT ON SEQUENCE outbox_seq TO ` + role)
	run(operate.ExitOK, "status", "dead list", "events list", "dead replay --all", "inbox list",
		"purge --dead 1h --inbox 1h --log 1h", "log")
	run(operate.ExitProblems, "verify")
	run(operate.ExitFailed, "dead replay --all --write --reason test")
	w.exec(`GRANT INSERT, UPDATE, DELETE ON ` + tables + ` TO ` + role)
	run(operate.ExitOK, "verify", "dead replay --all --write --reason test",
		"events retry-now --all --write --reason test",
		"inbox replay --all --write --reason test", "inbox discard --all --write --reason test",
		"purge --dead 1h --inbox 1h --log 1h --write --reason test", "log")
}
