//go:build servers

package handlers_test

import (
	"database/sql"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	mysql "github.com/outboxgen/outboxgen/internal/fixtures/mysql/payments/events"
	pgsql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/databasesql/events"
	postgres "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/payments/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// entry is an event or a job whose type the test chooses.
type entry struct {
	ofEveryCatalogue `json:"-"`
	Value            uuid.UUID `json:"value"`

	name    string
	version int
	key     uuid.UUID // zero for none

	topic    string // of an event
	ordering outbox.Ordering

	queue, priority, unique string // of a job
	retention               time.Duration
}

// ofEveryCatalogue has the unexported methods by which the generated stores know their own events.
// The interfaces are nil, because no store calls those methods.
type ofEveryCatalogue struct {
	pgxEvent
	databaseSQLEvent
	mysqlEvent
	sqliteEvent
}

type (
	pgxEvent         = postgres.Event
	databaseSQLEvent = pgsql.Event
	mysqlEvent       = mysql.Event
	sqliteEvent      = sqlite.Event
)

// Without these uses, staticcheck reports the embedded fields.
var (
	_ pgxEvent         = entry{}.ofEveryCatalogue.pgxEvent
	_ databaseSQLEvent = entry{}.ofEveryCatalogue.databaseSQLEvent
	_ mysqlEvent       = entry{}.ofEveryCatalogue.mysqlEvent
	_ sqliteEvent      = entry{}.ofEveryCatalogue.sqliteEvent
)

// newEntry returns an entry in the queue of the fixtures' job with a key, because the order of a
// job's key applies within one queue.
func newEntry(key uuid.UUID) entry {
	return entry{
		Value: uuid.New(), name: "entry.made", version: 1, key: key,
		topic: "entries", ordering: outbox.OrderingKey, queue: "billing",
	}
}

func (e entry) EventType() outbox.EventType {
	return outbox.EventType{Name: e.name, Version: e.version, Topic: e.topic, Ordering: e.ordering}
}

func (e entry) EventKey() string {
	if e.key == uuid.Nil {
		return ""
	}
	return e.key.String()
}

func (e entry) OutboxJob() jobs.Spec {
	kind := &jobs.Type{
		Name: e.name, Version: e.version, Queue: e.queue, Args: entry{}, Keyed: e.key != uuid.Nil,
		Priority: e.priority, Unique: e.unique, Retention: e.retention,
	}
	return jobs.Spec{Type: kind, Key: e.EventKey(), Unique: []string{e.Value.String()}}
}

// stored is the row of an event or a job.
type stored struct {
	ID                                      string
	Table, Name, TopicOrQueue, Key, Payload string
	Version                                 int
	Header                                  string // the one named "note"
	DueInDays                               int

	Shard         int // of an event with a key
	Cause, Policy string

	Priority                    int // of a job
	Retention                   time.Duration
	IsForRequest, KeepsTwinTime bool
}

// takeEvents deletes all events, and returns them in the order in which a relay reads them.
func (w *world) takeEvents() []stored {
	return append(w.takeEventsOf("outbox", "available_at", "seq"),
		w.takeEventsOf("outbox_delayed", "due_at", "number")...)
}

func (w *world) takeEventsOf(table, dueColumn, orderColumn string) []stored {
	columns := "topic, shard, causation_id, policy, " + dueColumn
	return w.take(table, columns, orderColumn, func(s *stored, scan func(...any) []byte) {
		var cause uuid.NullUUID
		var policy sql.NullString
		var due any
		headers := scan(&s.TopicOrQueue, &s.Shard, &cause, &policy, &due)
		s.Policy, s.DueInDays = policy.String, daysUntil(due)
		if cause.Valid {
			s.Cause = cause.UUID.String()
		}
		if s.Key == "" {
			s.Shard = 0 // it is random
		}

		var values map[string]string
		must(w.T, json.Unmarshal(headers, &values))
		s.Header = values["note"]
	})
}

// takeJobs deletes all jobs, and returns them in the order in which a runner starts those of a key.
func (w *world) takeJobs() []stored {
	if w.family == "mysql" {
		w.exec("DELETE FROM job_unique")
	}

	const columns = "queue, priority, retention_us, available_at"
	return w.take("job", columns, "seq", func(s *stored, scan func(...any) []byte) {
		var micros int64
		var due any
		headers := scan(&s.TopicOrQueue, &s.Priority, &micros, &due)
		s.Retention, s.DueInDays = time.Duration(micros)*time.Microsecond, daysUntil(due)

		var h struct {
			Values       map[string]string
			Request      bool
			KeepTwinTime bool `json:"keep_twin_time"`
		}
		must(w.T, json.Unmarshal(headers, &h))
		s.Header, s.IsForRequest, s.KeepsTwinTime = h.Values["note"], h.Request, h.KeepTwinTime
	})
}

// take empties a table. For each row, read gets a function that scans the given columns, fills in
// those that events and jobs share, and returns the JSON of the headers.
func (w *world) take(
	table, columns, orderColumn string, read func(s *stored, scan func(...any) []byte),
) (all []stored) {
	rows, err := w.db.QueryContext(w.Context(), "SELECT "+columns+
		", id, type, version, t.key, payload, headers FROM "+table+" t ORDER BY "+orderColumn)
	must(w.T, err)
	defer func() { _ = rows.Close() }()

	for rows.Next() {
		s := stored{Table: table}
		read(&s, func(dest ...any) (headers []byte) {
			var id uuid.UUID
			dest = append(dest, &id, &s.Name, &s.Version, &s.Key, &s.Payload, &headers)
			must(w.T, rows.Scan(dest...))
			s.ID = id.String()
			if len(headers) == 0 {
				return []byte("{}")
			}
			return headers
		})
		all = append(all, s)
	}
	must(w.T, rows.Err())

	if len(all) > 0 {
		w.exec("DELETE FROM " + table)
	}
	return all
}

// daysUntil rounds a column's time to whole days, so that neither a stall nor the server's clock
// changes the result. NULL counts as now.
func daysUntil(column any) int {
	at := time.Now()
	switch value := column.(type) {
	case time.Time:
		at = value
	case int64:
		at = time.UnixMicro(value)
	}
	return int(time.Until(at).Round(day) / day)
}
