package innodb

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// keyHash is the primary key of a row of outbox_key. Every release must compute the same hash, or
// its replicas would not wait for those of another.
type keyHash [16]byte

func hashKey(parts ...string) keyHash {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return keyHash(sum[:])
}

// LockEventKeys locks the keys of the ordered events until the transaction ends. It must precede
// their INSERT, which then takes its seqs after every earlier writer of those keys has committed.
// The topic is no part of the lock, because the relay keeps a key's order across topics.
func (c Conn) LockEventKeys(ctx context.Context, rows []storage.Row) error {
	var hashes []keyHash
	for i := range rows {
		if r := &rows[i]; eventstore.IsOrdered(r) {
			hashes = append(hashes, hashKey("event", r.Key))
		}
	}
	return c.lockKeys(ctx, hashes)
}

// LockJobKeys is LockEventKeys for jobs.
func (c Conn) LockJobKeys(ctx context.Context, keys []jobstore.Key) error {
	hashOf := func(k jobstore.Key) keyHash { return hashKey("job", k.Queue, k.Key) }
	return c.lockKeys(ctx, convert.Map(keys, hashOf))
}

// lockKeys takes the locks in the order of their hashes, so that two calls cannot deadlock. It does
// not remember them for the next call, because a rollback to a savepoint can release them.
func (c Conn) lockKeys(ctx context.Context, hashes []keyHash) error {
	slices.SortFunc(hashes, func(a, b keyHash) int { return bytes.Compare(a[:], b[:]) })

	// A row may have been inserted or deleted since the transaction's snapshot.
	conn := Querier(Latest{c.Querier})
	if own := ownTxOf(c.Querier); own != nil && !own.server.settings.Load().checksSnapshots() {
		conn = c.Querier
	}

	for chunk := range slices.Chunk(slices.Compact(hashes), maxJoinedRows) {
		values := convert.Map(chunk, func(h keyHash) string { return fmt.Sprintf("(X'%x')", h) })
		statement := "INSERT INTO `" + c.Prefix + "outbox_key` (hash) VALUES " +
			strings.Join(values, ", ") + " ON DUPLICATE KEY UPDATE hash = hash"
		if err := exec(ctx, conn, statement); err != nil {
			return err
		}
	}
	return nil
}

const (
	// keptKeyLocks is roughly how many rows PruneKeyLocks leaves. If the writer of a new row rolls
	// back, its waiters lock the gap around that row, and many rows keep each gap narrow.
	keptKeyLocks = 100_000
	// prunedKeyLocks is how many rows one transaction of PruneKeyLocks deletes.
	prunedKeyLocks = 1000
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
		"WHERE hash > X'%s' AND RAND() >= %f ORDER BY hash LIMIT %d FOR UPDATE SKIP LOCKED",
		table, after, keptShare, prunedKeyLocks))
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
