package operation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// AwaitsRetry reports whether a pending event has failed and is not yet due again.
func AwaitsRetry(e *storage.EventStatus) bool {
	return !e.NextAt.IsZero() && (e.Attempts > 0 || e.Error != "")
}

func hasFailed(e *storage.EventStatus) bool { return e.Error != "" }
func anyEvent(*storage.EventStatus) bool    { return true }

func pendingEvents(eligible func(*storage.EventStatus) bool) selectFunc {
	return func(ctx context.Context, o storage.Operator, s Selection) (rows []Row, err error) {
		err = EachEvent(ctx, o, storage.StatePending, s.Filter, func(e *storage.EventStatus) {
			if eligible(e) {
				rows = append(rows, Row{Position: e.Position, Revision: int64(e.Replays)})
			}
		})
		return rows, err
	}
}

func retryEvents(ctx context.Context, o storage.Operator, rows []Row) (int, error) {
	r, err := o.RetryEvents(ctx, storage.RetryEventsParams{At: column(rows, position)})
	return r.Retried, err
}

func resendEvents(ctx context.Context, o storage.Operator, rows []Row) (int, error) {
	store := contract.Of(o).Capture
	if store == nil {
		return 0, errNotCaptured
	}
	r, err := store.ResendEvents(ctx, storage.ResendEventsParams{At: column(rows, position)})
	if errors.Is(err, storage.ErrUnsupported) {
		err = errNotCaptured
	}
	return r.Resent, err
}

var errNotCaptured = fmt.Errorf("%w: relay.mode is not debezium", storage.ErrUnsupported)

// handoverTimeout covers the heartbeat for which a shard has no owner as it passes between relays.
const handoverTimeout = 15 * time.Second

var errNoOwner = errors.New("no running relay owns the event's shard; " +
	"start one or, with Debezium, use events resend")

// parkEvents settles pending events as dead letters, on behalf of the relays that own them. A relay
// resumes the key once it finds its first event gone. If it is publishing that event meanwhile, its
// own settle changes nothing.
func parkEvents(ctx context.Context, o storage.Operator, rows []Row) (parked int, err error) {
	store := contract.Of(o).Relay
	if store == nil {
		return 0, errNotCaptured
	}
	for began := time.Now(); ; {
		moves, err := movesByShard(ctx, o, rows)
		if err != nil || len(moves) == 0 {
			return parked, err
		}
		list, err := o.ListShards(ctx, storage.ListShardsParams{})
		if err != nil {
			return parked, err
		}
		isRelayed := false
		for _, s := range list.Shards {
			isRelayed = isRelayed || s.Alive
			if len(moves[s.Shard]) == 0 || !s.Alive {
				continue
			}
			if s.Fence == 0 {
				return parked, errNotCaptured
			}
			r, err := store.Settle(ctx, storage.SettleParams{
				Relay: s.Relay, Owned: []storage.Ownership{{Shard: s.Shard, Fence: s.Fence}},
				DeadLetters: moves[s.Shard],
			})
			parked += r.DeadLetters
			if err != nil {
				return parked, err
			}
			if r.DeadLetters == len(moves[s.Shard]) { // or else the owner may have changed
				delete(moves, s.Shard)
			}
		}
		if len(moves) == 0 {
			return parked, nil
		}
		if !isRelayed || time.Since(began) > handoverTimeout {
			return parked, errNoOwner
		}
		if !waits.Sleep(ctx, 250*time.Millisecond) {
			return parked, ctx.Err()
		}
	}
}

// movesByShard reads the attempts and errors of the rows that are still pending.
func movesByShard(
	ctx context.Context, o storage.Operator, rows []Row,
) (map[int32][]storage.DeadLetterMove, error) {
	selected := map[storage.Position]bool{}
	for _, row := range rows {
		selected[row.Position] = true
	}
	moves := map[int32][]storage.DeadLetterMove{}
	filter := storage.Filter{IDs: column(rows, id)}
	return moves, EachEvent(ctx, o, storage.StatePending, filter, func(e *storage.EventStatus) {
		if selected[e.Position] {
			moves[e.Shard] = append(moves[e.Shard],
				storage.DeadLetterMove{Position: e.Position, Attempts: e.Attempts, Error: e.Error})
		}
	})
}
