package sqlite

import (
	"context"
	"math"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Read implements storage.Store. Shards at the same position are read together.
func (s *Store) Read(ctx context.Context, p storage.ReadParams) (storage.ReadResult, error) {
	places := map[int32]int{}
	together := map[int64][]storage.ShardRead{}
	for i, r := range p.Shards {
		places[r.Shard] = i
		together[r.After] = append(together[r.After], r)
	}
	result := storage.ReadResult{Ends: make([]storage.ReadEnd, len(p.Shards))}
	last, err := s.endOfOutbox(ctx)
	if err != nil {
		return storage.ReadResult{}, s.failed("outbox: read", err)
	}
	for _, shards := range together {
		var end storage.ReadEnd
		items, err := s.readDurable(ctx, func(db *queries) (items []storage.Item, err error) {
			items, end, err = s.readTogether(ctx, db, shards, p.Known, p.MaxBytes)
			return items, err
		})
		if err != nil {
			return storage.ReadResult{}, s.failed("outbox: read", err)
		}
		if !end.More { // avoid rescanning other relays' events
			end.Seq = max(end.Seq, last)
		}
		result.Items = append(result.Items, items...)
		for _, r := range shards {
			result.Ends[places[r.Shard]] = end
		}
	}
	ofShard := make([][]storage.Item, len(p.Shards))
	for _, i := range result.Items {
		place := places[i.Shard]
		ofShard[place] = append(ofShard[place], i)
	}
	result.Items = slices.Concat(ofShard...)
	return result, nil
}

// readTogether reads shards from the same position, up to the sum of their limits.
func (s *Store) readTogether(
	ctx context.Context, db *queries, shards []storage.ShardRead, known []int64, maxBytes int,
) (items []storage.Item, end storage.ReadEnd, err error) {
	numbers, limit := shardColumns(shards)
	rows, err := db.ReadEvents(ctx, outboxdb.ReadEventsParams{
		After: shards[0].After, Shards: toList(numbers), Known: toList(known), Count: limit,
		MaxBytes: largestPayload(maxBytes, len(shards), limit),
	})
	if err != nil {
		return nil, end, err
	}
	end = storage.ReadEnd{Seq: shards[0].After, More: int64(len(rows)) == limit}
	if len(rows) > 0 {
		end.Seq = rows[len(rows)-1].Seq
	}
	return s.itemsOf(rows), end, nil
}

// largestPayload returns each row's share of the bytes of several shards or keys.
func largestPayload(bytesOfEach, n int, rows int64) int64 {
	return int64(bytesOfEach) * int64(n) / max(1, rows)
}

// ReadDue implements storage.Store.
func (s *Store) ReadDue(
	ctx context.Context, p storage.ReadDueParams,
) (storage.ReadDueResult, error) {
	numbers, limit := shardColumns(p.Shards)
	reads := map[int64]*storage.ShardRead{}
	var upTo int64
	for _, r := range p.Shards {
		reads[int64(r.Shard)], upTo = &r, max(upTo, r.After)
	}
	rows, err := s.readDurable(ctx, func(db *queries) ([]*outboxdb.ReadDueRow, error) {
		return db.ReadDue(ctx, outboxdb.ReadDueParams{
			UpTo: upTo, Shards: toList(numbers), Known: toList(p.Known), Count: limit,
			Since: toTime(p.Since), MaxBytes: largestPayload(p.MaxBytes, len(p.Shards), limit),
		})
	})
	if err != nil {
		return storage.ReadDueResult{}, s.failed("outbox: read due events", err)
	}
	var items []storage.Item
	for _, row := range rows {
		if r := reads[row.Shard]; row.Seq <= r.After && r.Limit > 0 {
			r.Limit--
			items = append(items, s.itemOf(row))
		}
	}
	return storage.ReadDueResult{Items: items}, nil
}

// ReadKeys implements storage.Store. It scans the pending events once for all keys, since an index
// on key would slow every enqueue.
func (s *Store) ReadKeys(
	ctx context.Context, p storage.ReadKeysParams,
) (storage.ReadKeysResult, error) {
	found := make([][]storage.Item, len(p.Keys))
	for from, more := int64(0), true; more; {
		var err error
		if from, more, err = s.readKeysFrom(ctx, from, p, found); err != nil {
			return storage.ReadKeysResult{}, s.failed("outbox: read keys", err)
		}
	}
	return storage.ReadKeysResult{Items: slices.Concat(found...)}, nil
}

// readKeysFrom appends each key's events to found, starting at a seq, up to the key's limit. If
// there may be more, it returns the seq at which to continue.
func (s *Store) readKeysFrom(
	ctx context.Context, from int64, p storage.ReadKeysParams, found [][]storage.Item,
) (next int64, more bool, err error) {
	type place struct {
		shard int64
		key   string
	}
	keys := p.Keys
	var names []string
	wanted, params := map[place]int{}, outboxdb.ReadKeysParams{First: math.MaxInt64}
	for i, k := range keys {
		if room := k.Limit - len(found[i]); room > 0 {
			names, wanted[place{int64(k.Shard), k.Key}] = append(names, k.Key), i
			params.First, params.Last = min(params.First, k.From), max(params.Last, k.To)
			params.Count += int64(room)
		}
	}
	params.First, params.Keys = max(params.First, from), toList(names)
	params.MaxBytes = largestPayload(p.MaxBytes, len(names), params.Count)
	rows, err := s.readDurable(ctx, func(db *queries) ([]*outboxdb.ReadKeysRow, error) {
		return db.ReadKeys(ctx, params)
	})
	for _, r := range rows {
		next = r.Seq + 1
		i, ok := wanted[place{r.Shard, r.Key}]
		if ok && r.Seq >= keys[i].From && r.Seq <= keys[i].To && len(found[i]) < keys[i].Limit {
			found[i] = append(found[i], s.itemOf(r))
		}
	}
	return next, len(rows) > 0 && int64(len(rows)) == params.Count, err
}

// shardColumns returns a list of shards, and the sum of their limits.
func shardColumns(reads []storage.ShardRead) (shards []int64, limit int64) {
	for _, r := range reads {
		shards, limit = append(shards, int64(r.Shard)), limit+int64(r.Limit)
	}
	return shards, limit
}
