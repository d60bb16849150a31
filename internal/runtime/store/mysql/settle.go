package mysql

import (
	"context"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/innodb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/queries"
	"github.com/outboxgen/outboxgen/internal/runtime/store/portable"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

func (db *operations) RemoveEvents(ctx context.Context, at []storage.Position) (int, error) {
	seqs, ids := sqlstore.EventColumns(at)
	n, err := db.conn.Delete(ctx, "outbox", "seq", seqs, convert.IDsToBlobs(ids))
	return int(n), err
}

// MoveToDead moves many events together where it can, because the statement that merges dead
// letters is slow, and a relay cannot renew its lease while it settles.
func (db *operations) MoveToDead(
	ctx context.Context, letters []eventstore.DeadLetterMove,
) (moved int, _ error) {
	for some := range slices.Chunk(letters, 100) {
		isCopied, err := copyIfNew(ctx, db, some)
		if err != nil {
			return 0, err
		}

		move := portable.MoveEachToDead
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

func deleteCopied(
	ctx context.Context, db portable.Queries, letters []eventstore.DeadLetterMove,
) (int, error) {
	return db.RemoveEvents(ctx,
		convert.Map(letters, func(d eventstore.DeadLetterMove) storage.Position {
			return d.Position
		}))
}

// copyIfNew copies several events, unless one has the id of another or of a dead letter.
func copyIfNew(
	ctx context.Context, db *operations, letters []eventstore.DeadLetterMove,
) (bool, error) {
	var ids []storage.ID
	for _, d := range letters {
		if d.Event == (storage.ID{}) || slices.Contains(ids, d.Event) {
			return false, nil
		}
		ids = append(ids, d.Event)
	}
	if len(ids) == 1 {
		return false, nil
	}

	dead, err := db.LockDead(ctx, queries.LockDeadParams{Ids: ids})
	if err != nil || len(dead) > 0 {
		return false, err
	}
	err = db.conn.CopyToDead(ctx, letters)
	if innodb.IsDuplicate(err) { // another relay has just added a dead letter
		return false, nil
	}
	return true, err
}

func (db *operations) DeleteDelayed(ctx context.Context, numbers []int64) error {
	_, err := db.conn.Delete(ctx, "outbox_delayed", "number", numbers, nil)
	return err
}
