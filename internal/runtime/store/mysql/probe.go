package mysql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// openProbe implements fault.Judge.Connect.
func (s *engine) openProbe(ctx context.Context) (fault.Probe, error) {
	extra, err := sqlconn.OpenExtra(s.pool)
	if err != nil {
		return fault.Probe{}, err
	}
	conn, err := extra.Conn(ctx)
	if err != nil {
		_ = extra.Close()
		return fault.Probe{}, err
	}

	return fault.Probe{
		Read: func(ctx context.Context) error {
			_, err := s.queriesOn(conn).SchemaVersions(ctx)
			return err
		},
		WriteLarge: func(ctx context.Context) error { return s.writeLarge(ctx, conn) },
		Close:      func() { go func() { _, _ = conn.Close(), extra.Close() }() },
	}, nil
}

// A large write has this many rows and bytes in each. InnoDB extends a table by 4 MiB at a time, so
// the write needs more room than any ordinary one that has failed.
const largeWriteRows, largeWriteRowBytes = 32, 512 << 10

// writeLarge writes to the audit log, which is small and which no running work uses, and rolls
// back. It then shrinks the table, because the next large write must not fit into its free pages.
func (s *engine) writeLarge(ctx context.Context, conn *sql.Conn) error {
	if err := s.insertAndRollBack(ctx, conn); err != nil {
		return err
	}

	// The rebuild needs only SELECT and INSERT. It gives way to a backup that has read the table.
	if _, err := conn.ExecContext(ctx, "SET SESSION lock_wait_timeout = 1"); err == nil {
		table := "`" + s.Settings.Names.Outbox + "outbox_action`"
		_, _ = conn.ExecContext(ctx, "OPTIMIZE NO_WRITE_TO_BINLOG TABLE "+table)
	}
	return nil
}

func (s *engine) insertAndRollBack(ctx context.Context, conn *sql.Conn) error {
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()

	noise := make([]byte, largeWriteRowBytes/2) // a file system may compress anything else
	for range largeWriteRows {
		_, _ = rand.Read(noise)
		row := query.RecordActionParams{ID: uuid.New(), Reason: hex.EncodeToString(noise)}
		if err := s.queriesOn(tx).RecordAction(ctx, row); err != nil {
			return err
		}
	}
	return nil
}
