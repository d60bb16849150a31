//go:build servers

package relay_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/queries"
	storequery "github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/storequeries"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// TestAReadTouchesNothingButWhatItReturns checks the plans of a planner with correct statistics,
// and of one whose statistics say that the outbox is empty.
func TestAReadTouchesNothingButWhatItReturns(t *testing.T) {
	t.Parallel()
	for name, believe := range map[string]func(*world){
		"analysed": func(w *world) { w.backlog(20_000, 100) },
		"vacuumed while empty": func(w *world) {
			w.exec(`ALTER TABLE outbox SET (autovacuum_enabled = off)`)
			w.backlog(20_000, 100)
			w.exec(`DELETE FROM outbox`)
			w.vacuum(`VACUUM (INDEX_CLEANUP ON) outbox`)
			w.insert(20_000, 100)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			believe(w)
			// Each event costs one page, and so does each level of an index.
			if cost, most := w.readCost(everyShard(20, 1<<20)), 16*(20+5); cost > most {
				t.Errorf("a read of 20 events of each of 16 shards touches %d pages, want %d at "+
					"most", cost, most)
			}
			empty := eventstore.ReadParams{
				Shards: []eventstore.ShardRead{{Shard: 99, Limit: 1000}}, MaxBytes: 1 << 20,
			}
			if cost, most := w.readCost(empty), 10; cost > most {
				t.Errorf("a read of an empty shard touches %d pages, want %d at most", cost, most)
			}
		})
	}
}

// vacuum repeats a VACUUM statement until it leaves no dead rows. One run keeps the rows that
// another session's snapshot could still see. The statement needs INDEX_CLEANUP ON. Without ON, the
// option means AUTO, which leaves a small remainder for ever, and ANALYZE would count it.
func (w *world) vacuum(statement string) {
	w.Helper()
	eventually.Equal(w, "vacuumed tables with dead rows", func() int {
		w.exec(statement)
		return query[int](w, `SELECT count(*) FROM pg_stat_user_tables
			WHERE last_vacuum IS NOT NULL AND n_dead_tup > 0`)
	}, 0)
}

// everyShard returns the parameters of a read of up to limit events of every shard, from its
// beginning.
func everyShard(limit, maxBytes int) eventstore.ReadParams {
	p := eventstore.ReadParams{MaxBytes: maxBytes}
	for shard := range int32(shards) {
		p.Shards = append(p.Shards, eventstore.ShardRead{Shard: shard, Limit: limit})
	}
	return p
}

// readCost returns how many pages the server touches for a read with the store's settings.
func (w *world) readCost(p eventstore.ReadParams) int {
	w.Helper()
	var shards, limits []int32
	var afters []int64
	for _, r := range p.Shards {
		shards, afters = append(shards, r.Shard), append(afters, r.After)
		limits = append(limits, int32(r.Limit))
	}
	// The parameters in the order of queries.ReadShards.
	return w.pages(queries.PlanRead, w.text("ReadShards"), int64(p.MaxBytes), shards, afters,
		limits, p.Known)
}

// pages returns how many pages the server touches for a query that reads, as the store sends it,
// after the planner's settings.
func (w *world) pages(plan, query string, args ...any) int {
	w.Helper()
	tx := w.begin()
	_, err := tx.Exec(w.Context(), plan)
	w.must(err)
	var text []byte
	explain := `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ` + query
	w.must(tx.QueryRow(w.Context(), explain, args...).Scan(&text))
	w.must(tx.Rollback(w.Context()))
	var plans []struct {
		Plan struct {
			Hit  int `json:"Shared Hit Blocks"`
			Read int `json:"Shared Read Blocks"`
		}
	}
	w.must(json.Unmarshal(text, &plans))
	if len(plans) != 1 {
		w.Fatalf("no plan in %s", text)
	}
	return plans[0].Plan.Hit + plans[0].Plan.Read
}

func TestPageOfAListReadsNoOtherRowsWithoutStatistics(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`ALTER TABLE outbox SET (autovacuum_enabled = off);
		ALTER TABLE inbox_dead SET (autovacuum_enabled = off)`)
	w.fillTables(20_000)
	var first time.Time
	far := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

	// The parameters are in the order of queries.FindEvents and queries.ListDeadMessages.
	for list, pages := range map[string]int{
		"events": w.pages(queries.PlanPage, w.text("FindEvents"), 1000,
			"pending", nil, first, 5000, first, far, "", "", "", 0, "", "", "", 50),
		"messages": w.pages(queries.PlanPage, w.text("ListDeadMessages"), 1000,
			5000, "", nil, "", 0, "", "", "", first, far, "", "", 0, 50),
	} {
		if pages > 100 {
			t.Errorf("50 of 20000 %s touch %d pages, want 100 at most", list, pages)
		}
	}
}

// TestDeadLettersAreFoundAmongMany reads what it lists, and not what an operator does not ask for.
func TestDeadLettersAreFoundAmongMany(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.exec(`INSERT INTO outbox_dead (id, shard, seq, type, version, topic, key, payload,
			content_type, attempts, last_error, created_at, died_at)
		SELECT gen_random_uuid(), 0, n,
			CASE WHEN n % 1000 = 0 THEN 'seldom.died' ELSE 'often.died' END, 1, 't',
'key ' || n / 4,
			'x', 'text/plain', 1, 'why', now(), now() - n * interval '1 second'
		FROM generate_series(1, 20000) AS n`)
	list, err := w.store.ListDeadLetters(t.Context(), storage.ListDeadLettersParams{Limit: 2000})
	w.must(err)
	last := list.DeadLetters[len(list.DeadLetters)-1]
	find := w.text("FindEvents")
	far := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, believe := range []string{`SELECT 1`, `ANALYZE outbox_dead`} {
		w.exec(believe)
		for name, f := range map[string]storequery.FindEventsParams{
			"the first":       {},
			"a later page":    {AfterAt: last.DiedAt, AfterSeq: last.Seq},
			"a seldom type":   {Type: "seldom.died"},
			"a key":           {Key: "key 77"},
			"a key of a type": {Key: "key 250", Type: "seldom.died"},
			"an id":           {Ids: storequery.IDFilter{last.ID}},
		} {
			// The parameters in the order of queries.FindEvents.
			pages := w.pages(queries.PlanWrite, find, 1000, "dead",
				convert.IDFilterToTexts(f.Ids),
				f.AfterAt, f.AfterSeq, time.Time{}, far, "", "", f.Type, 0, "", f.Key, "", 10)
			if pages > 50 {
				t.Errorf("%s: 10 of 20000 dead letters touch %d pages, want 50 at most",
					name, pages)
			}
		}
	}
}

// text returns the SQL of a query.
func (w *world) text(name string) string {
	method := storequeries.Method(w, name, w.statements())
	result := method.Call([]reflect.Value{reflect.Zero(method.Type().In(0))})
	return result[0].Interface().(storequery.Statement).Text
}
