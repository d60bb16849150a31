//go:build servers

package handlers_test

import (
	"cmp"
	"database/sql"
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// keepsOrderInTransaction enqueues for one key in every pair of ways, with each kind of statement
// between the two. The kinds of transaction take turns, and each kind gets every pair.
func keepsOrderInTransaction(w *world) {
	events, jobs := chainOfPairs(w.eventPaths()), chainOfPairs(w.ways().jobs)
	statements, transactions := w.statements(), w.transactions()
	kinds := slices.Sorted(maps.Keys(transactions))

	for n, name := range slices.Sorted(maps.Keys(statements)) {
		kind := kinds[n%len(kinds)]
		where := fmt.Sprintf("in %s, around %s", kind, name)
		w.checkSequences(where, transactions[kind], statements[name], [][]way{events}, w.takeEvents)
		w.checkSequences(where, transactions[kind], statements[name], [][]way{jobs}, w.takeJobs)
	}
}

// keepsOrderAtCommit is for pgx, on which a store may send a transaction's last events with the
// commit. Their position then depends on everything before them, so each pair of ways needs a
// transaction of its own. That makes many transactions, so only the plain pool gets them.
func keepsOrderAtCommit(w *world) {
	if w.engine != engines["pgx"] {
		return
	}

	pairs, statements := pairsOf(w.eventPaths()), w.statements()
	for kind, transact := range w.transactions() {
		if kind == ownTransaction { // the store does not see its commit
			continue
		}
		for name, between := range statements {
			where := fmt.Sprintf("in %s, around %s", kind, name)
			w.checkSequences(where, transact, between, pairs, w.takeEvents)
		}
	}
}

// checkSequences gives each sequence of ways a key and a transaction, and checks the key's order.
func (w *world) checkSequences(
	where string, transact func(handler) error, between handler, sequences [][]way,
	take func() []stored,
) {
	want := map[uuid.UUID][]enqueued{}
	for _, sequence := range sequences {
		key := uuid.New()
		err := transact(func(t tx) (err error) {
			want[key], err = enqueueInTurn(t, key, sequence, between)
			return err
		})
		if err != nil {
			w.Fatalf("%s: %v", where, err)
		}
	}
	w.wantOrder(where, take(), want)
}

func enqueueInTurn(t tx, key uuid.UUID, sequence []way, between handler) (all []enqueued, _ error) {
	for n, y := range sequence {
		if n > 0 {
			if err := between(t); err != nil {
				return nil, err
			}
		}
		ids, err := y.enqueue(t, []entry{newEntry(key)})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", y.name, err)
		}
		all = append(all, enqueued{ids[0], y.name})
	}
	return all, nil
}

// enqueued is the id of an event or job, and a description of the call that returned it.
type enqueued struct {
	id outbox.ID
	by string
}

// wantOrder compares the rows of each given key with the enqueues of that key.
func (w *world) wantOrder(where string, rows []stored, want map[uuid.UUID][]enqueued) {
	w.Helper()
	idsByKey := map[string][]string{}
	for _, s := range rows {
		idsByKey[s.Key] = append(idsByKey[s.Key], s.ID)
	}

	for key, calls := range want {
		ids := idsByKey[key.String()]
		w.want(where+": rows of a key", len(ids), len(calls))
		for n, call := range calls {
			if got := slices.Index(ids, call.id.String()); got != n {
				w.Errorf("%s: got position %d for %s, want %d of %d, before %s",
					where, got, call.by, n, len(calls), calls[min(n+1, len(calls)-1)].by)
				break
			}
		}
	}
}

// pairsOf returns every ordered pair, including that of each element with itself.
func pairsOf[T any](list []T) (pairs [][]T) {
	for _, first := range list {
		for _, second := range list {
			pairs = append(pairs, []T{first, second})
		}
	}
	return pairs
}

// chainOfPairs returns a shortest sequence in which every ordered pair occurs as neighbours.
func chainOfPairs[T any](list []T) (sequence []T) {
	for n, first := range list {
		sequence = append(sequence, first)
		for _, second := range list[n+1:] {
			sequence = append(sequence, first, second)
		}
	}
	return append(sequence, list[0])
}

// eventPaths returns the ways to enqueue an event, and the uses of them for which a store has
// another statement or cannot defer the event.
func (w *world) eventPaths() []way {
	all := w.ways().events
	base := all[slices.IndexFunc(all, func(y way) bool { return y.takes == versionsOfAFact })]
	add := func(how string, call func(tx, []entry) ([]outbox.ID, error)) {
		all = append(all, way{base.name + " " + how, base.takes,
			func(t tx, entries []entry, _ []any) ([]outbox.ID, error) { return call(t, entries) }})
	}

	add("with an id", func(t tx, entries []entry) ([]outbox.ID, error) {
		return base.enqueue(t, entries, outbox.WithID(uuid.New()))
	})
	add("with a delay that holds the key", func(t tx, entries []entry) ([]outbox.ID, error) {
		return base.enqueue(t, entries, outbox.After(day), outbox.HoldingKey())
	})
	if w.driver == "" {
		add("on a wrapped transaction", func(t tx, entries []entry) ([]outbox.ID, error) {
			return base.enqueue(tx{t.Context, struct{ pgx.Tx }{t.raw.(pgx.Tx)}}, entries)
		})
	}
	return all
}

const ownTransaction = "the caller's own transaction"

// transactions returns a function for each kind of transaction, which commits the work of h.
func (w *world) transactions() map[string]func(h handler) error {
	var current handler
	consumer := w.consuming("enqueuer", inbox.Config{},
		func(t tx, _ *outbox.Message) error { return current(t) })
	return map[string]func(handler) error{
		"Transact":     func(h handler) error { return w.transact(w.Context(), h) },
		ownTransaction: func(h handler) error { return w.inOwnTransaction(w.Context(), h) },
		"a handler": func(h handler) error {
			current = h
			m := &outbox.Message{ID: uuid.New(), Type: "charge.created", Version: 1}
			result, err := consumer.Handle(w.Context(), m)
			w.want("the handler's outcome", w.outcomeOf(result, err), done)
			return err
		},
	}
}

// statements returns a use of each method of the driver's transaction, and the other things that a
// store may tell apart between two enqueues.
func (w *world) statements() map[string]handler {
	const ends = "it ends the transaction"
	exempt := map[string]string{"Commit": ends, "Rollback": ends}
	table, declared := pgxStatements(), members.Methods[pgx.Tx]()
	if w.driver != "" {
		table, declared = sqlStatements(w.family), members.Methods[*sql.Tx]()
		for _, name := range []string{"Exec", "Prepare", "Query", "QueryRow", "Stmt"} {
			exempt[name] = "it only calls " + name + "Context"
		}
	}
	members.Cover(w.T, declared, table, exempt)

	all := w.ways()
	ofAnotherKey := func(y way) handler {
		return func(t tx) error {
			_, err := y.enqueue(t, []entry{newEntry(uuid.New())})
			return err
		}
	}
	table["nothing"] = func(tx) error { return nil }
	table["a statement without arguments"] = sends("UPDATE account SET n = 0 WHERE id = 1")
	table["a savepoint"] = sends("SAVEPOINT gap", "ROLLBACK TO SAVEPOINT gap")
	table["an event of another key"] = ofAnotherKey(all.events[0])
	table["a job of another key"] = ofAnotherKey(all.jobs[0])
	return table
}

func pgxStatements() map[string]handler {
	const query = "SELECT n FROM account WHERE id = $1"
	on := func(f func(t tx, native pgx.Tx) (any, error)) handler {
		return func(t tx) error {
			_, err := f(t, t.raw.(pgx.Tx))
			return err
		}
	}
	return map[string]handler{
		"Exec": on(func(t tx, native pgx.Tx) (any, error) { return native.Exec(t, query, 1) }),
		"Query": on(func(t tx, native pgx.Tx) (any, error) {
			rows, _ := native.Query(t, query, 1) // the rows report the error
			return pgx.CollectRows(rows, pgx.RowTo[int])
		}),
		"QueryRow": on(func(t tx, native pgx.Tx) (any, error) {
			return nil, native.QueryRow(t, query, 1).Scan(new(int))
		}),
		"SendBatch": on(func(t tx, native pgx.Tx) (any, error) {
			batch := new(pgx.Batch)
			batch.Queue(query, 1)
			return nil, native.SendBatch(t, batch).Close()
		}),
		"CopyFrom": on(func(t tx, native pgx.Tx) (any, error) {
			rows := pgx.CopyFromRows([][]any{{1}})
			return native.CopyFrom(t, pgx.Identifier{"effect"}, []string{"n"}, rows)
		}),
		"Prepare": on(func(t tx, native pgx.Tx) (any, error) {
			return native.Prepare(t, "", query)
		}),
		"Begin": on(func(t tx, native pgx.Tx) (any, error) {
			return nil, pgx.BeginFunc(t, native, func(pgx.Tx) error { return nil })
		}),
		"Conn": on(func(t tx, native pgx.Tx) (any, error) {
			return native.Conn().Exec(t, query, 1)
		}),
		"LargeObjects": on(func(t tx, native pgx.Tx) (any, error) {
			objects := native.LargeObjects()
			return objects.Create(t, 0)
		}),
	}
}

func sqlStatements(family string) map[string]handler {
	query := "SELECT n FROM account WHERE id = ?"
	if family == "postgresql" {
		query = "SELECT n FROM account WHERE id = $1"
	}
	prepared := func(use func(t tx, s *sql.Stmt) error) handler {
		return func(t tx) error {
			s, err := t.raw.(*sql.Tx).PrepareContext(t, query)
			if err != nil {
				return err
			}
			return cmp.Or(use(t, s), s.Close())
		}
	}
	run := func(t tx, s *sql.Stmt) error { return s.QueryRowContext(t, 1).Scan(new(int)) }

	return map[string]handler{
		"ExecContext": func(t tx) error {
			_, err := t.raw.(*sql.Tx).ExecContext(t, query, 1)
			return err
		},
		"QueryContext": func(t tx) error {
			rows, err := t.raw.(*sql.Tx).QueryContext(t, query, 1)
			if err != nil {
				return err
			}
			return rows.Close()
		},
		"QueryRowContext": func(t tx) error {
			return t.raw.(*sql.Tx).QueryRowContext(t, query, 1).Scan(new(int))
		},
		"PrepareContext": prepared(run),
		"StmtContext": prepared(func(t tx, s *sql.Stmt) error {
			bound := t.raw.(*sql.Tx).StmtContext(t, s)
			return cmp.Or(run(t, bound), bound.Close())
		}),
	}
}
