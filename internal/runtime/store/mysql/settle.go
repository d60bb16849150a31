package mysql

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func deleteEvents(ctx context.Context, db *queries, at []storage.Position) (int, error) {
	seqs, ids := eventColumns(at)
	n, err := db.conn.Delete(ctx, "outbox", "seq", seqs, toIDs(ids))
	return int(n), err
}

// moveToDead moves many events together where it can, because the statement that merges dead
// letters is slow, and a relay cannot renew its lease while it settles.
func moveToDead(
	ctx context.Context, db *queries, letters []storage.DeadLetterMove,
) (moved int, _ error) {
	for some := range slices.Chunk(letters, 100) {
		isCopied, err := copyIfNew(ctx, db, some)
		if err != nil {
			return 0, err
		}

		move := moveEachToDead
		if isCopied {
			move = deleteCopied
		}
		n, err := move(ctx, db, some)
		if err != nil {
			return 0, err
		}
		moved += n
	}
	return moved, nil
}

func deleteCopied(ctx context.Context, db *queries, letters []storage.DeadLetterMove) (int, error) {
	return deleteEvents(ctx, db,
		adapter.Map(letters, func(d storage.DeadLetterMove) storage.Position { return d.Position }))
}

// copyIfNew copies several events, unless one has the id of another or of a dead letter.
func copyIfNew(ctx context.Context, db *queries, letters []storage.DeadLetterMove) (bool, error) {
	var ids []outbox.ID
	for _, d := range letters {
		if d.Event == (outbox.ID{}) || slices.Contains(ids, d.Event) {
			return false, nil
		}
		ids = append(ids, d.Event)
	}
	if len(ids) == 1 {
		return false, nil
	}

	dead, err := db.LockDead(ctx, outboxdb.LockDeadParams{Ids: toIDs(ids)})
	if err != nil || len(dead) > 0 {
		return false, err
	}
	err = db.conn.CopyToDead(ctx, letters)
	if innodb.IsDuplicate(err) { // another relay has just added a dead letter
		return false, nil
	}
	return true, err
}

var lockDelayed = (*queries).LockDelayed

func (db *queries) DeleteDelayed(ctx context.Context, numbers []int64) error {
	_, err := db.conn.Delete(ctx, "outbox_delayed", "number", numbers, nil)
	return err
}
