package innodb

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/ordering"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/mysqlwatch"
)

// keyHash is the primary key of a row of outbox_key. Every release must compute the same hashes, or
// its replicas would not wait for those of another.
type keyHash [16]byte

func hashKey(parts ...string) keyHash {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return keyHash(sum[:])
}

// orderedTable is the outbox or the table of jobs.
type orderedTable struct {
	name    string
	hasJobs bool
}

// hashes returns the two locks of a key. Every writer takes the first. A writer that locks at its
// commit also takes the second, which keeps the order across tenants and, for events, across
// topics.
func (t orderedTable) hashes(k ordering.Key) (own, shared keyHash) {
	if t.hasJobs {
		return hashKey("job", k.Tenant, k.Topic, k.Text), hashKey("jobs", k.Topic, k.Text)
	}
	return hashKey("event", k.Tenant, k.Topic, k.Text), hashKey("events", k.Text)
}

// OrderEvents must precede the INSERT of events with the given keys. Their seqs then follow those
// of every writer of the keys that commits earlier.
func (s *Server) OrderEvents(ctx context.Context, conn Querier, keys []ordering.Key) error {
	return s.order(ctx, conn, orderedTable{name: s.prefix + "outbox"}, keys)
}

// OrderJobs is OrderEvents for jobs.
func (s *Server) OrderJobs(ctx context.Context, conn Querier, keys []ordering.Key) error {
	return s.order(ctx, conn, s.jobTable(), keys)
}

func (s *Server) jobTable() orderedTable {
	return orderedTable{name: cmp.Or(s.prefixes.jobs, s.prefix) + "job", hasJobs: true}
}

// PlacesJobsAtCommit reports whether OrderJobs has left its locks to the commit of conn.
func (s *Server) PlacesJobsAtCommit(conn Querier) bool {
	p := placesOf(conn)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.find(s.jobTable()) != nil
}

// order leaves the locks to the commit if the store will see it, and otherwise takes them now. It
// does not remember the latter for the next call, because a rollback to a savepoint can release
// them.
func (s *Server) order(
	ctx context.Context, conn Querier, t orderedTable, keys []ordering.Key,
) error {
	if len(keys) == 0 {
		return nil
	}
	own, shared := make([]keyHash, len(keys)), make([]keyHash, len(keys))
	for n, k := range keys {
		own[n], shared[n] = t.hashes(k)
	}

	tx, mayWait := conn.(*sql.Tx)
	if mayWait {
		var err error
		if mayWait, err = s.mayRenumber(ctx, conn, t); err != nil {
			return err
		}
	}
	if p := placesOf(conn); mayWait && p != nil && p.server.prefix == s.prefix {
		p.add(t, own, shared)
		return nil
	}

	p := &places{server: s, tx: tx}
	offer := &mysqlwatch.Offer{Hook: p}
	if mayWait {
		ctx = offer.In(ctx)
	}
	// The seqs are not known yet, so the next writer that locks at its commit renumbers its rows.
	locks := sorted(appendLocks(nil, own, math.MaxInt64))
	_, err := s.lockKeys(ctx, Latest{conn}, locks, "VALUES(place)")
	if offer.IsAccepted {
		hooked.Store(tx, p)
		p.add(t, own, shared)
	}
	return err
}

// keyLock is a row of outbox_key.
type keyLock struct {
	hash  keyHash
	place int64
}

func appendLocks(locks []keyLock, hashes []keyHash, place int64) []keyLock {
	for _, hash := range hashes {
		locks = append(locks, keyLock{hash, place})
	}
	return locks
}

// sorted returns the locks in the order of their hashes, so that two calls cannot deadlock.
func sorted(locks []keyLock) []keyLock {
	slices.SortFunc(locks, func(a, b keyLock) int { return bytes.Compare(a.hash[:], b.hash[:]) })
	return slices.Compact(locks)
}

// maxLockedKeys limits the rows of one statement to about 350 kB of text.
const maxLockedKeys = 5000

// lockKeys takes locks in their order, and sets the column place of an existing row to an
// expression. It reports whether that expression has called LAST_INSERT_ID.
func (s *Server) lockKeys(
	ctx context.Context, conn Querier, locks []keyLock, place string,
) (hasSetID bool, _ error) {
	for chunk := range slices.Chunk(locks, maxLockedKeys) {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		values := convert.Map(chunk, func(l keyLock) string {
			return fmt.Sprintf("(X'%x', %d, UNIX_TIMESTAMP())", l.hash, l.place)
		})
		result, err := conn.ExecContext(ctx, "INSERT INTO `"+s.prefix+"outbox_key` "+
			"(hash, place, used_at) VALUES "+strings.Join(values, ", ")+
			" ON DUPLICATE KEY UPDATE place = "+place+", used_at = VALUES(used_at)")
		switch {
		case is(err, lockTimeout):
			return false, fmt.Errorf("%w: %w", handlertx.ErrKeyLocked, err)
		case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
			return false, fmt.Errorf("%w: %w", handlertx.ErrKeyLocked, ctx.Err())
		case err != nil:
			return false, err
		}
		id, err := result.LastInsertId()
		if err != nil {
			return false, err
		}
		hasSetID = hasSetID || id != 0
	}
	return hasSetID, nil
}
