//go:build servers

package lab

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
)

func database(t *testing.T) (*Lab, *Database) {
	t.Helper()
	l := &Lab{Server: postgresenv.Shared(t)}
	db, err := l.Database(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	return l, db
}

func TestDropDoesNotWaitForEverForAConnection(t *testing.T) {
	t.Parallel()
	_, db := database(t)
	conn, err := db.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if closed(db.Pool, time.Millisecond) {
		t.Error("the pool is closed, but a connection of it is in use")
	}
	conn.Release()
	if !closed(db.Pool, closeTimeout) {
		t.Error("the pool is not closed after all were given back")
	}
	db.Drop()
}
