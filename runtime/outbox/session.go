package outbox

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/metric"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// session is a relay's work under one id. Its membership renews the lease and takes shards, its
// reader fills the ledger, its workers publish, and its settler stores the results.
type session struct {
	*sessionState
	members membership
}

// sessionState is shared by the membership, the reader, the workers and the settler.
type sessionState struct {
	id        ID
	store     *eventstore.Core
	discards  discards
	leftovers leftovers
	identity  eventstore.Identity // set by membership.join
	publisher Publisher
	guard     *topicGuard
	tails     *tails // nil unless the publisher is a PositionReader
	config    Config
	health    *health
	counters  *counters
	ledger    *ledger.Ledger
	payloads  *sizing.Loader[storage.Position]
	announced *announcements
	delayed   *delayedHint
	lease     leaseClock
	pace      time.Duration // Config.MinReadInterval, or 0 if the session is not paced
	// cancelSession ends the session, and says why.
	cancelSession context.CancelCauseFunc
	reading       context.Context // ends when the session is asked to stop
	// checkNow asks for a check of the database's incarnation at once.
	checkNow atomic.Bool
	// relays is the number of relays at the last heartbeat. shareChanged is signalled when that
	// number has changed, or when shards have no owner.
	relays       atomic.Int64
	shareChanged chan struct{}
	// blocked has the rows that a consumer blocks.
	blocked *relayed.Watcher[storage.Position]
	// inherited is signalled if a previous owner may have left blocked rows.
	inherited chan struct{}
	// takeFailed is set while the relay may own shards that its ledger lacks.
	takeFailed atomic.Bool
}

// newSession returns a session that has not joined yet.
func (r *Relay) newSession() (*session, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return nil, err
	}
	state := &sessionState{
		id: id, store: r.store, publisher: r.publisher, config: r.config, health: r.health,
		counters: &r.counters, ledger: ledger.New(ledgerConfig(r.config, r.publisher)),
		announced: newAnnouncements(), delayed: r.upkeep.delayed, guard: r.guard,
		shareChanged: make(chan struct{}, 1), inherited: make(chan struct{}, 1),
	}
	state.payloads = sizing.NewLoader(state.readPayloads)
	state.tails = newTails(state)
	return &session{sessionState: state, members: membership{state}}, nil
}

// batchSize is the most messages that a BatchPublisher receives in one call.
const batchSize = 256

// ledgerConfig returns the limits for a session's ledger.
func ledgerConfig(config Config, publisher Publisher) ledger.Config {
	c := ledger.Config{
		MaxEvents: config.MaxInFlight, MaxBytes: config.MaxInFlightBytes,
		MinRetryDelay: config.MinRetryDelay, MaxRetryDelay: config.MaxRetryDelay,
		Workers: min(config.Concurrency, config.MaxInFlight), BatchSize: 1,
		Report:    func(c ledger.TopicChange) { logTopic(config.Logger, c) },
		MayInsist: func(i *eventstore.Item) bool { return mayInsist(publisher, i) },
	}
	if config.MaxAttempts != Unlimited {
		c.MaxAttempts = int32(min(config.MaxAttempts, math.MaxInt32))
		c.IsMaxAttemptsSet = config.isMaxAttemptsSet
	}
	if _, ok := publisher.(BatchPublisher); ok {
		c.BatchSize = batchSize
	}
	return c
}

// run works until ctx ends or the lease is lost. When ctx ends, running publishes get DrainTimeout
// to finish and be settled. The session then releases its shards.
func (s *session) run(ctx context.Context, once bool) error {
	// sessionCtx ends with the lease, or after draining.
	sessionCtx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	s.cancelSession = cancel
	if !once {
		s.pace = max(0, s.config.MinReadInterval)
	}
	readCtx, stopReading := context.WithCancel(sessionCtx)
	defer stopReading()
	s.reading = readCtx
	s.blocked = relayed.NewWatcher(readCtx, s.retryNow)
	defer context.AfterFunc(ctx, stopReading)()

	state := s.sessionState
	reader := &reader{sessionState: state, incarnation: incarnation{sessionState: state}}
	settler := &settler{sessionState: state}
	var members, workers, settlers sync.WaitGroup
	lastSettle := make(chan struct{}) // closed when the workers have ended
	members.Go(func() { s.members.keep(sessionCtx, readCtx) })
	if !once { // single passes would otherwise call a blocked handler every time
		members.Go(func() { s.retryInherited(readCtx) })
	}
	s.ledger.StaffWith(func() { workers.Go(func() { worker{state}.run(sessionCtx) }) })
	settlers.Go(func() { settler.run(sessionCtx, lastSettle) })
	if s.tails != nil && once {
		s.tails.watchOnce(readCtx)
	} else if s.tails != nil {
		members.Go(func() { s.tails.watch(readCtx) })
	}
	failed := reader.run(readCtx, once)

	s.ledger.Drain()
	defer time.AfterFunc(s.config.DrainTimeout, func() { cancel(errDrainTimeout) }).Stop()
	workers.Wait()
	close(lastSettle)
	settlers.Wait()
	cause := context.Cause(sessionCtx)
	cancel(nil)
	members.Wait()
	s.tails.close()
	if errors.Is(cause, eventstore.ErrLeaseLost) {
		s.counters.leasesLost.Add(1)
		s.config.observe(metric.LeasesLost, 1)
		if ctx.Err() != nil && s.ledger.Figures().InFlight == 0 {
			cause = nil // the session was stopping anyway, and had nothing left to settle
		}
	}
	// Leave even if the lease was lost: a renewal may have succeeded in spite of its error.
	return errors.Join(cause, failed, s.members.leave(ctx))
}

var errDrainTimeout = errors.New("outbox: not drained in time")
