package sqlitetx

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// The values of PRAGMA synchronous at which a commit survives a power cut.
const (
	syncFull  = 2
	syncExtra = 3 // also syncs the deletion of a rollback journal
)

// makeDurable raises a connection's synchronous setting, if a power cut could undo its commits.
// SQLite allows that only outside a transaction, so the caller must end its own before restore.
func (s *DB) makeDurable(ctx context.Context, conn *sql.Conn) (restore func(), _ error) {
	restore = func() {}
	if s.opened.Load().path == "" { // the database is in memory
		return restore, nil
	}

	var level int
	if err := conn.QueryRowContext(ctx, "PRAGMA synchronous").Scan(&level); err != nil {
		return nil, err
	}
	needed, err := s.durableLevel(ctx, conn)
	if err != nil || level >= needed {
		return restore, err
	}

	s.hasWeakCommits.Store(true)
	set := func(level int) error {
		_, err := conn.ExecContext(context.WithoutCancel(ctx),
			fmt.Sprint("PRAGMA synchronous = ", level))
		return err
	}
	// If the level cannot be restored, the program's own commits are only slower.
	return func() { _ = set(level) }, set(needed)
}

// durableLevel returns the lowest value of synchronous that is durable in the journal's mode.
func (s *DB) durableLevel(ctx context.Context, conn *sql.Conn) (int, error) {
	if known := s.neededLevel.Load(); known != 0 {
		return int(known), nil
	}

	var journal string
	if err := conn.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&journal); err != nil {
		return 0, err
	}
	isOnDisk := s.opened.Load().info != nil
	needed := syncFull
	switch {
	case isOnDisk && (journal == "off" || journal == "memory"):
		return 0, fmt.Errorf("%w: journal_mode is %s, so a crash can corrupt the file: open the "+
			"database with _pragma=journal_mode(wal)", eventstore.ErrUnusable, journal)
	case journal == "delete":
		needed = syncExtra
	}
	s.neededLevel.Store(int32(needed))
	return needed, nil
}

// Flush makes every earlier commit durable, if the pool's connections commit without a sync. The
// program's own transactions are then visible before they are on the disk.
func (s *DB) Flush(ctx context.Context) error {
	if !s.hasWeakCommits.Load() {
		return nil
	}
	// SQLite syncs only for a commit that writes a page. This writes the header, unchanged.
	return s.Transact(ctx, func(tx *sql.Tx) error {
		var version int64
		if err := tx.QueryRowContext(ctx, "PRAGMA user_version").Scan(&version); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, fmt.Sprint("PRAGMA user_version = ", version))
		return err
	})
}
