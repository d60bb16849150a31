//go:build unix && servers

package faults_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// message is one that was published.
type message struct {
	id, cause          uuid.UUID // cause is zero if there is none
	enqueued, received time.Time // by the databases's clock, and the broker's
	store              string    // that published it, if the service has several
}

// message reads what CloudEvents say, whose names have this prefix.
func (w *world) message(prefix string, header func(string) string, received time.Time) message {
	w.Helper()
	m := message{received: received, store: header(eventstore.HeaderStore)}
	var err error
	m.id, err = uuid.Parse(header(prefix + "id"))
	must(w.T, err)
	if cause := header(prefix + "causationid"); cause != "" {
		m.cause, err = uuid.Parse(cause)
		must(w.T, err)
	}
	m.enqueued, err = time.Parse(time.RFC3339Nano, header(prefix+"time"))
	must(w.T, err)
	return m
}

// event is one that is committed, as the database knows it at the end.
type event struct {
	entity string
	n      int64 // of its entity, from 1 on; 0 without a key
}

// books are what is compared with each other.
type books struct {
	*world
	truth     map[uuid.UUID]event     // what producers committed
	effects   map[uuid.UUID]int       // how many each event had
	caused    map[uuid.UUID]uuid.UUID // the events that consumers committed, and their causes
	published map[uuid.UUID]message   // the first of each event
	wrong     map[string][]uuid.UUID
	lost      int // events that producers committed, and the database was allowed to forget
}

// check compares the ledger, the database and the broker. What is wrong is counted by its kind, and
// shown by an example.
func (w *world) check() {
	w.Helper()
	b := newBooks(w)
	must(w.T, w.database.look(w, b.readDatabase))
	messages := w.broker.messages(w)
	b.compare(messages)
	for what, ids := range b.wrong {
		w.Errorf("%d events %s, such as %v", len(ids), what, ids[0])
	}
	if len(b.truth) == 0 || len(b.caused) == 0 {
		w.Error("no event was committed, or none had an effect")
	}
	if len(w.forgotten) > 0 && b.lost == 0 {
		w.Error("a standby that lagged had all events")
	}
	w.Logf("%d events were committed, %d caused by them, and %d rolled back; %d were lost with a "+
		"primary", len(b.truth), len(b.caused), w.ledger.count(rolledBack), b.lost)
	w.Logf("%d messages were published, %d of them again; the inbox refused %d duplicates",
		len(messages), len(messages)-len(b.published), w.ledger.count(duplicates))
}

func newBooks(w *world) *books {
	return &books{
		world: w, truth: map[uuid.UUID]event{}, effects: map[uuid.UUID]int{},
		caused: map[uuid.UUID]uuid.UUID{}, published: map[uuid.UUID]message{},
		wrong: map[string][]uuid.UUID{},
	}
}

// compare finds what is wrong, given all messages that were ever published.
func (b *books) compare(messages []message) {
	b.Helper()
	b.checkOrder(messages)
	b.checkLedger()
	b.checkTruth()
	b.checkPublished()
}

func (b *books) mistake(what string, id uuid.UUID) { b.wrong[what] = append(b.wrong[what], id) }

// readDatabase reads the application's tables, and checks what they say of each other.
func (b *books) readDatabase(db *sql.DB) error {
	last := map[string]int64{}
	refusals := 0
	err := b.each(db, `SELECT entity, n, event_ids FROM truth`, func(row *sql.Rows) error {
		var entity, ids string
		var n int64
		if err := row.Scan(&entity, &n, &ids); err != nil {
			return err
		}
		for i, id := range strings.Fields(ids) {
			e := event{entity: entity}
			if n > 0 {
				e.n = n + int64(i)
				last[entity] = max(last[entity], e.n)
			}
			if entity == refusal {
				refusals++
			}
			b.truth[uuid.MustParse(id)] = e
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = b.each(db, `SELECT event_id, caused FROM effect`, func(row *sql.Rows) error {
		var id, caused uuid.UUID
		err := row.Scan(&id, &caused)
		b.effects[id]++
		b.caused[caused] = id
		return err
	})
	if err != nil {
		return err
	}
	if dead := b.count(`SELECT count(*) FROM outbox_dead`); dead != refusals {
		b.Errorf("there are %d dead letters, want the %d that the broker refused", dead, refusals)
	}
	return b.each(db, `SELECT entity, n FROM entity`, func(row *sql.Rows) error {
		var entity string
		var n int64
		err := row.Scan(&entity, &n)
		if n != last[entity] {
			b.Errorf("%s is at %d, and its last event at %d", entity, n, last[entity])
		}
		return err
	})
}

func (b *books) each(db *sql.DB, query string, f func(row *sql.Rows) error) error {
	rows, err := db.QueryContext(b.Context(), query)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		if err := f(rows); err != nil {
			return fmt.Errorf("%s: %w", query, err)
		}
	}
	return rows.Err()
}

// checkOrder checks that the events of each entity were first published in order. Those that the
// database has forgotten do not count: others have their numbers.
func (b *books) checkOrder(messages []message) {
	last := map[string]int64{}
	for _, m := range messages {
		if _, again := b.published[m.id]; again {
			continue
		}
		b.published[m.id] = m
		e := b.truth[m.id]
		if e.n == 0 {
			continue
		}
		if e.n != last[e.entity]+1 {
			b.mistake("were not published after their predecessors", m.id)
		}
		last[e.entity] = e.n
	}
}

// checkLedger holds the database to what it told the producers.
func (b *books) checkLedger() {
	for _, book := range []string{committed, strays} {
		for _, e := range b.read(book) {
			if _, ok := b.truth[e.id]; ok {
				continue
			}
			if !b.mayBeForgotten(e.began, e.ended) {
				b.mistake("were committed, and the database does not have them", e.id)
			}
			b.lost++
		}
	}
	for _, e := range b.read(rolledBack) {
		if _, ok := b.truth[e.id]; ok {
			b.mistake("were rolled back, and the database has them", e.id)
		}
		if _, ok := b.published[e.id]; ok {
			b.mistake("were rolled back and published", e.id)
		}
	}
}

func (b *books) read(book string) []entry {
	entries, err := b.ledger.read(book)
	must(b.T, err)
	return entries
}

// checkTruth checks that each committed event was published, and had one effect.
func (b *books) checkTruth() {
	forgotten := map[uuid.UUID]bool{} // effects
	for _, e := range b.read(applied) {
		if b.mayBeForgotten(e.began, e.ended) {
			forgotten[e.id] = true
		}
	}
	for id, e := range b.truth {
		_, published := b.published[id]
		switch {
		case e.entity == refusal && published:
			b.mistake("were refused by the broker and published", id)
		case e.entity != refusal && !published:
			b.mistake("were committed and never published", id)
		case e.n > 0 && b.effects[id] == 0 && !forgotten[id]:
			b.mistake("had no effect", id)
		}
	}
	for id := range b.caused {
		if _, ok := b.published[id]; !ok {
			b.mistake("were committed by a consumer and never published", id)
		}
	}
}

// checkPublished checks that there is nothing whose transaction was not committed.
func (b *books) checkPublished() {
	for id, m := range b.published {
		_, byProducer := b.truth[id]
		_, byConsumer := b.caused[id]
		if !byProducer && !byConsumer && !b.mayBeForgotten(m.enqueued, m.received) {
			b.mistake("were published and never committed", id)
		}
	}
	for id, n := range b.effects {
		if n > 1 {
			b.mistake("had more than one effect", id)
		}
		m := b.published[id]
		if _, ok := b.truth[id]; !ok && !b.mayBeForgotten(m.enqueued, m.received) {
			b.mistake("had an effect and were never committed", id)
		}
	}
}

// mayBeForgotten reports whether a transaction that began before one of these times, and was
// committed before the other, may have been lost with a primary whose standby lagged.
func (b *books) mayBeForgotten(began, seen time.Time) bool {
	return slices.ContainsFunc(b.forgotten, func(p period) bool {
		return began.Before(p.to) && seen.After(p.from)
	})
}
