package jobs_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func TestErrorOfASchemaOnlyCopyRepairsIt(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		w := newWorld(t, engine)
		if engine == "mysql" {
			w.exec("DELETE FROM job_lock")
			found, err := parts.Of(w.store).Inspect(t.Context(),
				eventstore.InspectParams{Diagnose: true})
			w.must(err)
			w.want("verify names the table", strings.Contains(fmt.Sprint(found), "job_lock"), true)
			defer w.await("SELECT count(*) FROM job_lock WHERE n BETWEEN 1 AND 1024", 1024)
		}
		w.exec("DELETE FROM outbox_schema")
		w.exec("DELETE FROM outbox_meta")
		relay := eventstore.JoinParams{Relay: storage.ID{1}, Lease: time.Minute}
		_, err := parts.Of(w.store).Join(t.Context(), relay)
		inserts := regexp.MustCompile(`INSERT[^;]*`).FindAllString(fmt.Sprint(err), -1)
		for _, insert := range inserts {
			w.exec(insert)
		}
		_, err = parts.Of(w.store).Join(t.Context(), relay)
		w.must(err)
		w.must(parts.Of(w.store).Jobs.Check(t.Context()))
	})
}
