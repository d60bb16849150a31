package pgcatalog

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
)

// Standby describes how far a standby server has come. It is zero on a primary.
type Standby struct {
	// Age is the time since the last transaction that the standby has applied. It also grows while
	// the primary is idle.
	Age time.Duration
	// IsBehind is set if the standby has changes left to apply, or is not receiving any.
	IsBehind bool
}

// standbyQuery counts from the server's start if it has applied no transaction since then.
const standbyQuery = `SELECT (extract(epoch FROM now() - coalesce(pg_last_xact_replay_timestamp(),
		pg_postmaster_start_time())) * 1e9)::bigint AS age,
	pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn()
		OR NOT EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver) AS isbehind
	WHERE pg_is_in_recovery()`

// ReadStandby returns the zero Standby unless store is a Store that reads from a standby.
func ReadStandby(ctx context.Context, store eventstore.Postgres) (Standby, error) {
	if store == nil {
		return Standby{}, nil
	}
	rows, err := list[Standby](ctx, store, standbyQuery)
	const notSupported = "0A000" // Aurora's readers share the primary's storage, and receive no log
	if handlertx.SQLState(err) == notSupported {
		return Standby{}, nil
	}
	if len(rows) == 0 {
		return Standby{}, err
	}
	return rows[0], nil
}

// IsBarrierRevoked reports whether the server can show a commit before it is durable, but the
// session's role may call no function with which the runtime waits for such a commit.
func IsBarrierRevoked(ctx context.Context, store eventstore.Postgres) (bool, error) {
	return hasRow(ctx, store, "SELECT WHERE "+replication.IsDenied)
}

// hasRow reports false unless store is a Store.
func hasRow(ctx context.Context, store eventstore.Postgres, query string) (bool, error) {
	if store == nil {
		return false, nil
	}
	rows, err := list[struct{}](ctx, store, query)
	return len(rows) > 0, err
}
