package portable

import (
	"context"
	"math"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// Read implements eventstore.Relay. Shards at the same position are read together.
func (s Store) Read(ctx context.Context, p eventstore.ReadParams) (eventstore.ReadResult, error) {
	places := map[int32]int{}
	together := map[int64][]eventstore.ShardRead{}
	for i, r := range p.Shards {
		places[r.Shard] = i
		together[r.After] = append(together[r.After], r)
	}
	result := eventstore.ReadResult{Ends: make([]eventstore.ReadEnd, len(p.Shards))}
	last, err := s.engine.EndOfOutbox(ctx)
	if err != nil {
		return eventstore.ReadResult{}, s.failed("outbox: read", err)
	}
	for _, shards := range together {
		var end eventstore.ReadEnd
		items, err := s.readDurable(ctx, func(db Queries) (items []eventstore.Item, err error) {
			items, end, err = s.readTogether(ctx, db, shards, p.Known, p.MaxBytes)
			return items, err
		})
		if err != nil {
			return eventstore.ReadResult{}, s.failed("outbox: read", err)
		}
		if !end.More { // avoid rescanning other relays' events
			end.Seq = max(end.Seq, last)
		}
		result.Items = append(result.Items, items...)
		for _, r := range shards {
			result.Ends[places[r.Shard]] = end
		}
	}
	ofShard := make([][]eventstore.Item, len(p.Shards))
	for _, i := range result.Items {
		place := places[i.Shard]
		ofShard[place] = append(ofShard[place], i)
	}
	result.Items = slices.Concat(ofShard...)
	return result, nil
}

// readTogether reads shards from the same position, up to the sum of their limits.
func (s Store) readTogether(
	ctx context.Context, db Queries, shards []eventstore.ShardRead, known []int64, maxBytes int,
) (items []eventstore.Item, end eventstore.ReadEnd, err error) {
	numbers, limit := shardColumns(shards)
	rows, err := db.ReadEvents(ctx, query.ReadEventsParams{
		After: shards[0].After, Shards: convert.Int32sToInt64s(numbers), Known: known, Count: limit,
		MaxBytes: largestPayload(maxBytes, len(shards), limit),
	})
	if err != nil {
		return nil, end, err
	}
	end = eventstore.ReadEnd{Seq: shards[0].After, More: int64(len(rows)) == limit}
	if len(rows) > 0 {
		end.Seq = rows[len(rows)-1].Seq
	}
	return s.ItemsOf(rows), end, nil
}

// largestPayload returns each row's share of the bytes of several shards or keys.
func largestPayload(bytesOfEach, n int, rows int64) int64 {
	return int64(bytesOfEach) * int64(n) / max(1, rows)
}

// ReadDue implements eventstore.Relay.
func (s Store) ReadDue(
	ctx context.Context, p eventstore.ReadDueParams,
) (eventstore.ReadDueResult, error) {
	numbers, limit := shardColumns(p.Shards)
	reads := map[int]*eventstore.ShardRead{}
	var upTo int64
	for _, r := range p.Shards {
		reads[int(r.Shard)] = &r
		upTo = max(upTo, r.After)
	}
	rows, err := s.readDurable(ctx, func(db Queries) ([]*query.ReadDueRow, error) {
		return db.ReadDue(ctx, query.ReadDueParams{
			UpTo: upTo, Shards: numbers, Known: p.Known, Count: limit,
			Since: p.Since, MaxBytes: largestPayload(p.MaxBytes, len(p.Shards), limit),
		})
	})
	if err != nil {
		return eventstore.ReadDueResult{}, s.failed("outbox: read due events", err)
	}
	var items []eventstore.Item
	for _, row := range rows {
		if r := reads[row.Shard]; row.Seq <= r.After && r.Limit > 0 {
			r.Limit--
			items = append(items, s.ItemOf(row))
		}
	}
	return eventstore.ReadDueResult{Items: items}, nil
}

// ReadKeys implements eventstore.Relay. It scans the pending events once for all keys, since an
// index on key would slow every enqueue.
func (s Store) ReadKeys(
	ctx context.Context, p eventstore.ReadKeysParams,
) (eventstore.ReadKeysResult, error) {
	found := make([][]eventstore.Item, len(p.Keys))
	for from, more := int64(0), true; more; {
		var err error
		if from, more, err = s.readKeysFrom(ctx, from, p, found); err != nil {
			return eventstore.ReadKeysResult{}, s.failed("outbox: read keys", err)
		}
	}
	return eventstore.ReadKeysResult{Items: slices.Concat(found...)}, nil
}

// readKeysFrom appends each key's events to found, starting at a seq, up to the key's limit. If
// there may be more, it returns the seq at which to continue.
func (s Store) readKeysFrom(
	ctx context.Context, from int64, p eventstore.ReadKeysParams, found [][]eventstore.Item,
) (next int64, more bool, err error) {
	type place struct {
		shard int
		key   string
	}
	keys := p.Keys
	var names []string
	wanted, params := map[place]int{}, query.ReadKeysParams{First: math.MaxInt64}
	for i, k := range keys {
		if room := k.Limit - len(found[i]); room > 0 {
			names, wanted[place{int(k.Shard), k.Key}] = append(names, k.Key), i
			params.First, params.Last = min(params.First, k.From), max(params.Last, k.To)
			params.Count += int64(room)
		}
	}
	params.First, params.Keys = max(params.First, from), names
	params.MaxBytes = largestPayload(p.MaxBytes, len(names), params.Count)
	rows, err := s.readDurable(ctx, func(db Queries) ([]*query.ReadKeysRow, error) {
		return db.ReadKeys(ctx, params)
	})
	for _, r := range rows {
		next = r.Seq + 1
		i, ok := wanted[place{r.Shard, r.Key}]
		if ok && r.Seq >= keys[i].From && r.Seq <= keys[i].To && len(found[i]) < keys[i].Limit {
			found[i] = append(found[i], s.ItemOf(r))
		}
	}
	return next, len(rows) > 0 && int64(len(rows)) == params.Count, err
}

// shardColumns returns a list of shards, and the sum of their limits.
func shardColumns(reads []eventstore.ShardRead) (shards []int32, limit int64) {
	for _, r := range reads {
		shards = append(shards, r.Shard)
		limit += int64(r.Limit)
	}
	return shards, limit
}

// readDurable is Engine.ReadDurable for a read with a result.
func (s Store) readDurable[R any](
	ctx context.Context, read func(Queries) ([]R, error),
) (rows []R, err error) {
	err = s.engine.ReadDurable(ctx, func(db Queries) (_ bool, err error) {
		rows, err = read(db)
		return len(rows) > 0, err
	})
	return rows, err
}
