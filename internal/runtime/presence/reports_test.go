package presence

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func TestOnlyRecentRowsWithANameAreReports(t *testing.T) {
	store := new(reports)
	roster := NewRoster("", []inbox{{"stock", []string{"placed"}, store}})
	if got, want := roster.row.Report, `{"roster":{"stock":["placed"]}}`; got != want {
		t.Errorf("got the announcement %s, want %s", got, want)
	}
	const report = `{"name":"host/1","roles":["relay"]}`
	for _, text := range []string{report, roster.row.Report, "{}", "{"} {
		store.Store(eventstore.Process{Report: text}, time.Now().Add(time.Minute))
	}
	store.Store(eventstore.Process{Report: `{"name":"gone"}`}, time.Now().Add(-2*Keep))
	got, err := Reports(t.Context(), store)
	if err != nil || len(got) != 1 || got[0].Report != report || got[0].Age < 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}
