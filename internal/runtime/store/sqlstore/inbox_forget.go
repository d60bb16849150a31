package sqlstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// CountHandled implements consumerstore.Operator.
func (s inbox) CountHandled(
	ctx context.Context, p consumerstore.CountHandledParams,
) (consumerstore.CountHandledResult, error) {
	rows, err := s.search.CountHandled(ctx, p.Retention.Microseconds())
	counts := convert.Map(rows, func(r *query.CountHandledRow) consumerstore.HandledCount {
		return consumerstore.HandledCount{Consumer: r.Consumer, Events: int(r.Events)}
	})
	return consumerstore.CountHandledResult{Counts: counts},
		s.failed("inbox: count handled events", err)
}

// Forget implements consumerstore.Operator.
func (s inbox) Forget(
	ctx context.Context, p consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	err := s.engine.Write(ctx, func(db Queries) error { return db.ForgetAttempts(ctx) })
	if err != nil || p.Retention == 0 {
		return consumerstore.ForgetResult{}, err
	}

	if p.AnyOrder {
		result, err := s.engine.ForgetInAnyOrder(ctx, p)
		if !errors.Is(err, eventstore.ErrUnsupported) {
			return result, err
		}
	}
	return s.forgetInOrder(ctx, p)
}

func (s *Store) forgetInOrder(
	ctx context.Context, p consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	next, err := s.db.FindEndOfChunk(ctx, query.EndOfChunkParams{
		Consumer: p.Consumer, After: p.After, Count: p.Limit - 1,
	})
	if err != nil {
		return consumerstore.ForgetResult{}, err
	}
	highest := storage.ID(slices.Repeat([]byte{0xff}, len(next)))
	q := query.ForgetEventsParams{
		Consumer: p.Consumer, After: p.After, UpTo: cmp.Or(next, highest),
		RetentionUs: p.Retention.Microseconds(), Service: s.Settings.Service,
	}
	if err := UnlessDenied(s.advanceHorizon(ctx, q)); err != nil {
		return consumerstore.ForgetResult{}, err
	}
	n, err := s.change(ctx, Queries.ForgetEvents, q)
	return consumerstore.ForgetResult{Forgotten: int(n), Next: next}, err
}

// advanceHorizon precedes a deletion. It includes the records that may expire in between.
func (s *Store) advanceHorizon(ctx context.Context, q query.ForgetEventsParams) error {
	newest, err := s.db.FindNewestExpired(ctx, query.FindNewestExpiredParams{
		Consumer: q.Consumer, After: q.After, UpTo: q.UpTo,
		RetentionUs: q.RetentionUs - time.Minute.Microseconds(),
	})
	if err != nil || len(newest) == 0 {
		return err
	}
	return s.engine.Write(ctx, func(db Queries) error {
		return db.AdvanceHorizon(ctx,
			query.AdvanceHorizonParams{Consumer: q.Consumer, HandledAt: newest[0]})
	})
}

// ReadHorizon implements consumerstore.Store.
func (s inbox) ReadHorizon(
	ctx context.Context, tx any, p consumerstore.ReadHorizonParams,
) (consumerstore.ReadHorizonResult, error) {
	read := func(ctx context.Context, db Queries) (consumerstore.ReadHorizonResult, error) {
		rows, err := db.ReadHorizon(ctx, p.Consumer)
		return consumerstore.ReadHorizonResult{HandledAt: cmp.Or(rows...)},
			s.failed("inbox: look for forgotten events", err)
	}
	return s.readAside(ctx, tx, read)
}
