// Package consumed keeps each consumer's positions at its broker in the store.
//
// The broker's own record is not enough. It may expire, as a Kafka group's offsets do, or move past
// messages that expire, as a NATS durable does. After a power failure, it may even describe
// messages that the broker no longer has.
//
// A position only reveals such a loss. No subscriber skips a message because of it, and all of them
// work without it, so a failure to read or save a position stops nothing.
package consumed

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

const (
	saveInterval = 5 * time.Second
	// timeout limits how long a database that does not answer delays a start or a handover.
	timeout = 2 * time.Second
)

// Position is how far a consumer has read one source, such as a partition. Its numbers are the
// broker's sequences or offsets.
type Position struct {
	// Unhandled is the first message that may be unhandled. If the broker's first message is a
	// later one, messages have expired unhandled.
	Unhandled int64
	// LastRead is the last message that the subscriber knows of, and LastIdentity distinguishes it
	// from a message that takes its number after a loss. Both are zero if the broker itself can say
	// where it has lost messages.
	LastRead     int64
	LastIdentity string
}

// Store has the positions of a service's consumers.
type Store interface {
	// ReadPositions returns a consumer's positions by source.
	ReadPositions(ctx context.Context, consumer string) (map[string]Position, error)
	// SavePosition adds or replaces a position. It may move a position backwards.
	SavePosition(ctx context.Context, consumer, source string, p Position) error
}

// Keeper saves the positions of one consumer's sources while this process reads them. It is safe
// for concurrent use. A nil Keeper has no positions, and saves none.
type Keeper struct {
	store    Store
	consumer string
	log      *slog.Logger
	isDenial func(error) bool
	denied   sync.Once

	saving  waits.Mutex // keeps an earlier position from overwriting a later one
	mu      sync.Mutex
	sources map[string]*tracked
}

type tracked struct {
	current func() (Position, bool)
	saved   *Position // guarded by Keeper.saving
}

// NewKeeper returns a Keeper, or nil if store is nil. isDenial recognises a missing grant, which is
// logged once. Other failures are outages, which the consumer's handlers report.
func NewKeeper(store Store, consumer string, log *slog.Logger, isDenial func(error) bool) *Keeper {
	if store == nil {
		return nil
	}
	return &Keeper{
		store: store, consumer: consumer, log: log, isDenial: isDenial,
		sources: map[string]*tracked{},
	}
}

// Read returns the stored positions by source. It returns none if the store fails.
func (k *Keeper) Read(ctx context.Context) map[string]Position {
	if k == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	positions, err := k.store.ReadPositions(ctx, k.consumer)
	if err != nil {
		k.logIfDenied(ctx, err)
		return nil
	}
	return positions
}

// Track saves the results of current from now on, except while it returns false.
func (k *Keeper) Track(source string, current func() (Position, bool)) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sources[source] = &tracked{current: current}
}

// Release saves the sources' positions, even if ctx has ended, and stops tracking them. Call it
// before another process may read those sources.
func (k *Keeper) Release(ctx context.Context, sources ...string) {
	if k == nil || len(sources) == 0 {
		return
	}
	k.save(context.WithoutCancel(ctx), sources)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, source := range sources {
		delete(k.sources, source)
	}
}

// Run regularly saves the positions that have changed, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	for k != nil && waits.Sleep(ctx, saveInterval) {
		k.mu.Lock()
		sources := slices.Collect(maps.Keys(k.sources)) // in random order, so that none starves
		k.mu.Unlock()

		// A cancelled statement would cost its connection, and could finish after that of Release.
		k.save(context.WithoutCancel(ctx), sources)
	}
}

func (k *Keeper) save(ctx context.Context, sources []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	k.saving.Lock()
	defer k.saving.Unlock()

	for _, source := range sources {
		k.mu.Lock()
		t := k.sources[source]
		k.mu.Unlock()
		if t == nil {
			continue
		}
		p, isKnown := t.current()
		isSaved := t.saved != nil && *t.saved == p
		if !isKnown || isSaved {
			continue
		}
		if err := k.store.SavePosition(ctx, k.consumer, source, p); err != nil {
			k.logIfDenied(ctx, err)
			return
		}
		t.saved = &p
	}
}

func (k *Keeper) logIfDenied(ctx context.Context, err error) {
	if !k.isDenial(err) {
		return
	}
	k.denied.Do(func() {
		k.log.WarnContext(ctx, "the consumer cannot keep its position, so it may not notice "+
			"messages that expire while it is stopped; grant SELECT, INSERT and UPDATE on "+
			"inbox_position", "consumer", k.consumer, "error", err)
	})
}
