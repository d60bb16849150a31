package rival

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
)

// transactor is a contestant that begins and commits the business transaction itself.
type transactor interface {
	transact(context.Context, *lab.Database, func(pgx.Tx) error) error
}

// Transact runs a business transaction in the way that c recommends.
func Transact(ctx context.Context, db *lab.Database, c Enqueuer, f func(pgx.Tx) error) error {
	if t, ok := c.(transactor); ok {
		return t.transact(ctx, db, f)
	}
	return pgx.BeginFunc(ctx, db, f)
}

// Service is outboxgen with one store for the producers and the relay. It serves the database that
// it prepared last.
type Service struct {
	Relay
	OwnTx      bool // use pgx's transactions instead of Store.Transact
	Atomically bool // use Store.Atomically instead
	Unordered  bool // give the events "ordering: none"
	store      *events.Store
}

// Name implements Follower.
func (s *Service) Name() string {
	name := "outboxgen with Transact"
	switch {
	case s.OwnTx:
		name = "outboxgen in the caller's transaction"
	case s.Atomically:
		name = "outboxgen with Atomically"
	}
	return name + orderingNote(s.Unordered)
}

func orderingNote(isUnordered bool) string {
	if isUnordered {
		return ", ordering: none"
	}
	return ""
}

// Prepare implements Follower.
func (s *Service) Prepare(ctx context.Context, db *lab.Database) error {
	s.store = events.NewStore(db.Pool)
	return s.Relay.Prepare(ctx, db)
}

func (s *Service) transact(ctx context.Context, db *lab.Database, f func(pgx.Tx) error) error {
	switch {
	case s.OwnTx:
		return pgx.BeginFunc(ctx, db, f)
	case s.Atomically:
		return s.store.Atomically(ctx,
			func(ctx context.Context, tx pgx.Tx) error { return f(atomicTx{tx, ctx}) })
	}
	return s.store.Transact(ctx, f)
}

// atomicTx passes the context of Atomically to Enqueue, which then pays for the same checks as a
// service's enqueue.
type atomicTx struct {
	pgx.Tx
	ctx context.Context
}

// Enqueue implements Follower.
func (s *Service) Enqueue(ctx context.Context, tx pgx.Tx, o Order) error {
	if atomic, ok := tx.(atomicTx); ok {
		ctx, tx = atomic.ctx, atomic.Tx
	}
	if s.Unordered {
		return enqueueUnordered(ctx, storetest.Of(s.store).InsertEvents, tx, o)
	}
	_, err := s.store.EnqueueOrderPlacedV1(ctx, tx, o)
	return err
}

// Fill implements Contestant.
func (s *Service) Fill(ctx context.Context, db *lab.Database, orders []Order) error {
	return s.transact(ctx, db, func(tx pgx.Tx) error {
		if s.Unordered {
			return enqueueUnordered(ctx, storetest.Of(s.store).InsertEvents, tx, orders...)
		}
		_, err := s.store.Enqueue(ctx, tx, asEvents(orders)...)
		return err
	})
}

// Follow implements Follower.
func (s *Service) Follow(
	ctx context.Context, _ *lab.Database, ready func(), published func(uuid.UUID),
) error {
	return s.follow(ctx, &watchedStore{Store: storetest.Of(s.store)}, ready, published)
}
