package pgsql

import (
	"context"
	"database/sql"
	"fmt"
	"reflect"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgsession"
)

// BeginBatch records the session's state, and returns a function that restores it between the
// handlers of a batch. Settings lists the custom settings to keep.
func (d *DB) BeginBatch(
	ctx context.Context, tx *sql.Tx, settings []string,
) (reset func(context.Context) error, err error) {
	if settings == nil && d.hooks() {
		return nil, pgsession.ErrHooks
	}
	t, err := handlerOf(tx)
	if err != nil {
		return nil, err
	}
	var state pgsession.State
	err = tx.QueryRowContext(ctx, pgsession.GuardedQuery, encode(settings)).Scan(state.Fields()...)
	if err != nil {
		return nil, err
	}
	// The savepoint fails outside a transaction. Statements without arguments share a round trip.
	steps := []Statement{{SQL: "SAVEPOINT outboxgen_open; RELEASE outboxgen_open"}}
	queue := func(text string, args ...any) {
		text = strings.Join(t.sql.BetweenHandlers(text, true), "; ")
		if last := &steps[len(steps)-1]; len(last.Args)+len(args) == 0 {
			last.SQL += "; " + text
		} else {
			steps = append(steps, Statement{SQL: text, Args: args})
		}
	}
	state.Reset(queue)
	for _, statement := range t.savePath() { // The reset has erased the saved path.
		queue(statement)
	}

	return func(ctx context.Context) error {
		for _, s := range steps {
			if err := control(ctx, tx, s.SQL, s.Args...); err != nil {
				return err
			}
		}
		return state.Check(tx.QueryRowContext(ctx, state.CheckQuery()).Scan)
	}, nil
}

// mayHaveHooks reports false only for connectors that are known to leave new sessions unchanged.
// database/sql has no accessor for the connector.
func (d *DB) mayHaveHooks() bool {
	connector := reflect.ValueOf(d.pool).Elem().FieldByName("connector")
	if connector.Kind() != reflect.Interface {
		return true
	}
	switch connector.Elem().Type().String() {
	case "*pq.Connector", "pglogin.connector":
		return false
	case "sql.dsnConnector":
		return fmt.Sprintf("%T", d.pool.Driver()) != "*pq.Driver"
	case "*stdlib.driverConnector": // a registered configuration may have AfterConnect
		name := connector.Elem().Elem().FieldByName("name")
		return !name.IsValid() || strings.HasPrefix(name.String(), "registeredConnConfig")
	}
	return true
}
