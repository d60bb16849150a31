package innodb

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"
)

const (
	// keptKeyLocks is roughly how many rows PruneKeyLocks leaves. If the writer of a new row rolls
	// back, its waiters lock the gap around that row, and many rows keep each gap narrow.
	keptKeyLocks = 100_000
	// prunedKeyLocks is how many rows one transaction of PruneKeyLocks deletes.
	prunedKeyLocks = 1000
	// A row stays for unusedKeyLocks after its last use, because a transaction that has not locked
	// it yet may need its place. One that has been open for trustedKeyLocks does not rely on that.
	// The difference allows for a writer that waits for the lock, and for a step of the clock.
	unusedKeyLocks, trustedKeyLocks = 5 * time.Minute, time.Minute
)

// PruneKeyLocks deletes unlocked rows of outbox_key if there are many. It chooses them at random,
// so that the remaining rows are spread evenly.
func (s *Server) PruneKeyLocks(ctx context.Context) error {
	var rows int
	query := "SELECT count(*) FROM `" + s.prefix + "outbox_key`"
	if err := s.pool.QueryRowContext(ctx, query).Scan(&rows); err != nil {
		return err
	}
	if rows < keptKeyLocks+prunedKeyLocks {
		return nil
	}

	keptShare := float64(keptKeyLocks) / float64(rows)
	for after := ""; ; {
		var deleted []string
		err := s.Write(ctx, func(conn Querier) (err error) {
			deleted, err = s.deleteKeyLocks(ctx, conn, after, keptShare)
			return err
		})
		if err != nil || len(deleted) < prunedKeyLocks {
			return err
		}
		after = deleted[len(deleted)-1]
	}
}

// deleteKeyLocks deletes one batch of the rows that follow a hash, and returns their hashes in
// order. All hashes are hexadecimal.
func (s *Server) deleteKeyLocks(
	ctx context.Context, conn Querier, after string, keptShare float64,
) (hashes []string, _ error) {
	table := "`" + s.prefix + "outbox_key`"
	rows, err := conn.QueryContext(ctx, fmt.Sprintf("SELECT hash FROM %s "+
		"WHERE hash > X'%s' AND used_at < UNIX_TIMESTAMP() - %.0f AND RAND() >= %f "+
		"ORDER BY hash LIMIT %d FOR UPDATE SKIP LOCKED",
		table, after, unusedKeyLocks.Seconds(), keptShare, prunedKeyLocks))
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var hash []byte
		if err := rows.Scan(&hash); err != nil {
			return nil, err
		}
		hashes = append(hashes, hex.EncodeToString(hash))
	}
	if err := rows.Err(); err != nil || len(hashes) == 0 {
		return nil, err
	}

	// DELETE … IN may scan the table, and would then wait for the rows that enqueues have locked.
	list, _ := json.Marshal(hashes) // cannot fail on strings
	return hashes, exec(ctx, conn, fmt.Sprintf("DELETE t FROM JSON_TABLE('%s', '$[*]' COLUMNS "+
		"(hash CHAR(32) CHARACTER SET ascii PATH '$')) j "+
		"STRAIGHT_JOIN %s t FORCE INDEX (PRIMARY) ON t.hash = UNHEX(j.hash)", list, table))
}
