package adapter

import (
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
)

// HasSpare reports whether pool, which may be nil, can supply a connection without waiting.
func HasSpare(pool *sql.DB) bool {
	if pool == nil {
		return false
	}
	s := pool.Stats()
	return s.MaxOpenConnections == 0 || s.InUse < s.MaxOpenConnections
}

// OfferJob calls insert in a savepoint. Above READ COMMITTED, PostgreSQL reports a conflict with a
// newer row as a serialisation failure, even with ON CONFLICT DO NOTHING.
func OfferJob(exec func(statement string) error, insert func() (bool, error)) (bool, error) {
	if err := exec("SAVEPOINT outboxgen_job"); err != nil {
		return false, err
	}
	inserted, err := insert()
	if SQLState(err) == "40001" {
		err = exec("ROLLBACK TO SAVEPOINT outboxgen_job")
	}
	if err != nil {
		return false, err
	}
	return inserted, exec("RELEASE SAVEPOINT outboxgen_job")
}

// JobBusy marks PostgreSQL's unique violations and lock timeouts as jobstore.ErrBusy.
func JobBusy(err error) error {
	if code := SQLState(err); code == "23505" || code == "55P03" {
		return fmt.Errorf("%w: %w", jobstore.ErrBusy, err)
	}
	return err
}
