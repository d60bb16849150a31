package sqlite_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
)

func TestStatusReportsAWriteLockThatIsKept(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		w := newWorld(t, driver)
		w.enqueue(thing("k", 1)) // which no relay publishes
		other := w.again(settings)
		isReported := func() bool {
			output, _ := servicetest.Try(t, servicetest.OnStore(other.store), "status")
			return strings.Contains(output, "keeps SQLite's only write lock")
		}
		w.must(w.store.Transact(t.Context(), func(*sql.Tx) error {
			w.equal("reported while a transaction writes", isReported(), true)
			return nil
		}))
		w.equal("reported afterwards", isReported(), false)
	})
}
