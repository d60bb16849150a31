package sqlite

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

func deleteEvents(ctx context.Context, db *queries, at []storage.Position) (int, error) {
	if len(at) == 0 {
		return 0, nil
	}
	seqs, ids := eventColumns(at)
	n, err := db.DeleteEvents(ctx, outboxdb.DeleteEventsParams{Seqs: toList(seqs), Ids: toIDs(ids)})
	return int(n), err
}

var moveToDead = moveEachToDead

func lockDelayed(_ *queries, _ context.Context, numbers []int64) ([]int64, error) {
	return numbers, nil
}
