package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/fault"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/sqlconn"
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

// MissingProbeGrant implements parts.MySQL. Its statements change no row.
func (s *engine) MissingProbeGrant(ctx context.Context) (string, error) {
	table := "`" + s.Settings.Names.Outbox + "outbox_probe`"
	var missing []string
	for _, statement := range []string{
		"SELECT padding FROM " + table + " WHERE FALSE",
		"INSERT INTO " + table + " (padding) SELECT '' FROM DUAL WHERE FALSE",
		"DELETE FROM " + table + " WHERE FALSE",
	} {
		_, err := s.pool.ExecContext(ctx, statement)
		if handlertx.IsDenied(err) {
			right, _, _ := strings.Cut(statement, " ")
			missing = append(missing, right)
		} else if err != nil {
			return "", s.failed("outbox: check the rights on outbox_probe", err)
		}
	}

	if len(missing) == 0 {
		return "", nil
	}
	return strings.Join(missing, ", ") + " on " + table, nil
}

// largeWriteRows makes an empty table grow to 12 MiB, with InnoDB's reserves. By default, other
// tables grow by at most 4 MiB at a time, so the write needs more room than an ordinary one.
const largeWriteRows = 512

// writeLarge fills outbox_probe. If that succeeds, it empties and shrinks the table, because the
// next large write must not fit into free pages.
func (s *engine) writeLarge(ctx context.Context, conn *sql.Conn) error {
	table := "`" + s.Settings.Names.Outbox + "outbox_probe`"
	if err := fill(ctx, conn, table); err != nil {
		return err
	}

	// The rebuild needs only SELECT and INSERT. It gives way to a backup that has read the table.
	for _, statement := range []string{
		"DELETE FROM " + table, "SET SESSION lock_wait_timeout = 1",
		"OPTIMIZE NO_WRITE_TO_BINLOG TABLE " + table,
	} {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			break // the next large write tries again
		}
	}
	return nil
}

// fill leaves InnoDB nothing to undo, because the server aborts if a rollback lacks room, as it
// does in a small table on a full disk. Each statement therefore inserts one row that fits into a
// page, and the transaction commits even after a failure.
func fill(ctx context.Context, conn *sql.Conn, table string) error {
	// The driver's own Commit has no time limit, and a binary log waits until the disk has room.
	_, err := conn.ExecContext(ctx, "BEGIN")
	insert := "INSERT INTO " + table +
		" (padding) VALUES (REPEAT('x', LEAST(@@innodb_page_size, 32768) DIV 3))"
	for n := 0; n < largeWriteRows && err == nil; n++ {
		_, err = conn.ExecContext(ctx, insert)
	}
	_, commitErr := conn.ExecContext(ctx, "COMMIT")
	return cmp.Or(err, commitErr)
}
