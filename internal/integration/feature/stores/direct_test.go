//go:build servers

package stores_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// awaitStatus waits until the output of status matches a pattern.
func (w *world) awaitStatus(pattern string) {
	w.Helper()
	eventually.True(w, "status to match "+pattern, func() bool {
		text, _ := servicetest.Try(w, w.program(), "status")
		return regexp.MustCompile("(?m)" + pattern).MatchString(text)
	})
}

func TestWebhookReceiverFollowsAndReportsAPause(t *testing.T) {
	w := newWorld(t, engines["schemas"])
	w.add("a", "b")
	w.command(0, "inbox pause capturer --write --reason test")
	r, id := w.start(useWebhooks(w)), uuid.New()
	r.enqueue("b", id)
	eventually.True(w, "the receiver to refuse the event", func() bool {
		text, _ := servicetest.Try(w, w.program(), "events list --store b --error paused")
		return strings.Contains(text, "charge.created")
	})
	w.awaitStatus(`^\S+/\d+ .* running`)
	w.awaitStatus(`consumer capturer: it is paused$`)
	if n := w.count("b", "event", id); n != 0 {
		t.Errorf("the handler ran %d times during the pause", n)
	}
	w.command(0, "inbox resume capturer --write --reason test")
	w.await("b", "event", id)
}

func TestMissingGrantOfAReceiverIsReported(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_relay", "inbox_attempt"} {
		t.Run(table, func(t *testing.T) {
			w := newWorld(t, engines["databases"])
			l, role := w.add("a")[0], "receiver_"+strings.ReplaceAll(uuid.NewString(), "-", "")
			owner := l.URL
			w.exec(owner, "CREATE ROLE "+role+"; GRANT ALL ON ALL TABLES IN SCHEMA public TO "+
				role+"; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO "+role)
			w.Cleanup(func() { w.exec(owner, "DROP OWNED BY "+role+"; DROP ROLE "+role) })
			l.URL += "&role=" + url.QueryEscape(role)
			w.relist(l)
			use, program := useWebhooks(w), w.program()
			use(&program.Service)
			verify := func() output {
				text, _ := servicetest.Try(w, program, "verify")
				return output{t, text}
			}
			verify().has(`ok +tables`).lacks("GRANT")

			w.exec(owner, "REVOKE INSERT ON "+table+" FROM "+role)
			verify().has(`WARNING +rights: .*GRANT .* ON ` + table)
			r := w.start(use, func(c *service.Config) { c.Roles = []string{"consume"} })
			r.awaitGauge(metric.ConsumerConnected, 1, "capturer")
			r.awaitGauge(metric.BrokerProblems, 1)
			if table == "inbox_attempt" { // otherwise the replica's report cannot be written
				w.awaitStatus(`GRANT .* ON inbox_attempt`)
			}
		})
	}
}
