//go:build servers

package console_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/personal/events"
	postgresql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/personal/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

func TestEveryLimitOfAgeDeletesOnlyItsOwnOldRows(t *testing.T) {
	eachEngine(t, "personal", func(w *world) {
		p := w.newPopulation()
		checkPurges(p)
		checkRelayRetentions(p)
		checkJobRetentions(p)
	})
}

// checkPurges runs purge with each of its flags, on a database that has old rows of every kind.
func checkPurges(p *population) {
	lists := map[string]string{
		"published": "published", "dead": "dead", "inbox": "inbox records", "log": "log",
	}
	members.Cover(p, p.flagsOf("purge"), lists, nil)

	var rows []row
	for _, k := range append([]kind{{list: "inbox records"}, {list: "log"}}, kinds...) {
		if k.list != "jobs" {
			rows = append(rows, rowsOfEachAge(k)...)
		}
	}
	tables := slices.Concat(tablesOfLists["published"], messageTables, []string{"outbox_action"})
	p.fill(tables, rows)

	for flag, list := range lists {
		p.checkChange(fmt.Sprintf("purge --%s %dh", flag, lowerLimit), where(p.rows,
			func(r row) bool { return r.list == list && r.age > lowerLimit && !r.holdsKey }))
	}
}

// checkRelayRetentions runs the relay's maintenance on events whose ages lie before, between and
// after the fixture's two retentions.
func checkRelayRetentions(p *population) {
	retentionOf := map[string]map[string]time.Duration{
		"postgresql": {"published": postgresql.Retention, "dead": postgresql.DeadRetention},
		"mysql":      {"published": mysql.Retention, "dead": mysql.DeadRetention},
		"sqlite":     {"published": sqlite.Retention, "dead": sqlite.DeadRetention},
	}[p.engine()]

	var rows []row
	for _, k := range kinds {
		if !slices.Contains([]string{"pending", "delayed", "published", "dead"}, k.list) {
			continue
		}
		for _, age := range []int{10, 200, 1000} {
			for _, r := range rowsOf(k, false) {
				r.age, r.variation = age, fmt.Sprint(age, "h")
				rows = append(rows, r)
			}
		}
	}
	p.fill(tablesOfLists["published"], rows)

	_, err := parts.Of(p.Store).Maintain(p.Context(), eventstore.MaintainParams{})
	p.must(err)
	p.wantChanged("the relay's maintenance", where(p.rows, func(r row) bool {
		retention := retentionOf[r.list]
		return retention > 0 && time.Duration(r.age)*time.Hour > retention && !r.holdsKey
	}))
}

// checkJobRetentions runs a queue whose retentions lie between the ages of its jobs.
func checkJobRetentions(p *population) {
	settings := slices.DeleteFunc(members.Fields[jobs.Queue](),
		func(field string) bool { return !strings.HasSuffix(field, "Retention") })
	members.Cover(p, settings, map[string]bool{"DeadRetention": true, "CancelledRetention": true},
		nil)

	var rows []row
	for _, k := range kinds {
		if k.list == "jobs" && k.state != "ready" && k.state != "blocked" { // those are due
			rows = append(rows, rowsOfEachAge(k)...)
		}
	}
	p.fill(jobTables, rows)

	queue := jobs.Queue{Name: usualOwner, Routes: []jobs.Route{{
		Type:  events.ReceiptSendV1{}.OutboxJob().Type,
		RunTx: func(context.Context, any, jobs.Info, jobs.Args) (any, error) { return nil, nil },
	}}}
	config := jobs.Config{Lease: time.Hour} // it also bounds each call of the database
	limits := []int{0, lowerLimit, upperLimit}
	for _, dead := range limits {
		for _, cancelled := range limits {
			queue.DeadRetention = time.Duration(dead) * time.Hour
			queue.CancelledRetention = time.Duration(cancelled) * time.Hour
			runner, err := jobs.NewRunner(p.Store, config, queue)
			p.must(err)
			_, err = runner.RunOnce(p.Context())
			p.must(err)

			limitOf := map[string]int{"dead": dead, "cancelled": cmp.Or(cancelled, dead)}
			isExpired := func(r row) bool {
				return r.owner == queue.Name && limitOf[r.state] > 0 && r.age > limitOf[r.state]
			}
			p.wantChanged(fmt.Sprint("retentions in hours ", limitOf), where(p.rows, isExpired))
		}
	}
}

// rowsOfEachAge returns rows of a kind with each age, and one of another consumer or queue.
func rowsOfEachAge(k kind) []row {
	rows := where(rowsOf(k, true), func(r row) bool {
		return slices.Contains([]string{"young", "last", "old", "owner"}, r.variation)
	})
	for n, r := range rows {
		if r.key == sharedKey { // several kinds cannot all be the first of one key
			rows[n].key = r.id.String()
		}
	}
	return rows
}
