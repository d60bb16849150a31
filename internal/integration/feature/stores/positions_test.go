//go:build servers

package stores_test

import (
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func TestTheFirstStoreKeepsTheConsumersPositions(t *testing.T) {
	onEach(t, func(w *world) {
		all, id := w.add("a", "b"), uuid.New()
		r := w.start(toStore("b"))
		r.enqueue("b", id)
		w.await("b event", id)
		r.stop()

		consumer := w.bind(w.empty, w.handlersOf("a")).Consumers[0].Name
		for i, want := range []bool{true, false} {
			store := parts.Of(w.outside(all[i])).Consumed
			positions, err := store.ReadPositions(w.Context(), consumer)
			w.must(err)
			if got := len(positions) > 0; got != want {
				w.Errorf("store %s has the positions %v", all[i].Name, positions)
			}
		}
	})
}

func TestAConsumerWorksWithoutTheRightToKeepItsPosition(t *testing.T) {
	w := newWorld(t, engines["databases"])
	l, role := w.add("a")[0], "consumer_"+strings.ReplaceAll(uuid.NewString(), "-", "")
	owner := l.URL
	w.exec(owner, "CREATE ROLE "+role+"; GRANT ALL ON ALL TABLES IN SCHEMA public TO "+role+
		"; GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO "+role+
		"; REVOKE ALL ON inbox_position FROM "+role)
	w.Cleanup(func() { w.exec(owner, "DROP OWNED BY "+role+"; DROP ROLE "+role) })
	l.URL += "&role=" + url.QueryEscape(role)
	w.relist(l)

	var log strings.Builder
	r := w.start(toStore("a"), func(c *service.Config) {
		c.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(&log, w.Output()), nil))
	})
	id := uuid.New()
	r.enqueue("a", id)
	w.await("a event", id)
	r.stop()
	if !strings.Contains(log.String(), "the consumer cannot keep its position") {
		t.Error("the missing grant was not logged")
	}
}
