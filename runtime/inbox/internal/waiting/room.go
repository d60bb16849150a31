package waiting

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
)

var (
	errMixed = errors.New("inbox: a replica that ignores waiting messages ran in the last " +
		"minute; upgrade all replicas")
	errNoHolds = errors.New("inbox: the table inbox_hold is not available; " +
		"run outboxgen generate, migrate, and grant the consumer's role its rights")
)

// survey is the state of a consumer across its replicas.
type survey struct {
	consumerstore.MeasureHoldsResult
	mixed bool
}

func (w *Store) survey(ctx context.Context) (s survey, err error) {
	if w.holds.support.Load() == unsupported { // Upkeep probes again
		return s, errNoHolds
	}
	s.mixed, err = w.inbox.HoldsIgnored(ctx)
	if err == nil {
		s.MeasureHoldsResult, err = w.db.MeasureHolds(ctx,
			consumerstore.HoldsParams{Consumer: w.consumer})
	}
	return s, err
}

// room enforces the limits on waiting messages without counting them for each one.
type room struct {
	lock     chan struct{} // not a mutex, because its holder may be waiting for the database
	surveyed time.Time
	found    survey
	added    amount // since the survey
	reserved amount // by running calls of Store
}

type amount struct{ messages, bytes int64 }

func (a *amount) add(messages, bytes int64) {
	a.messages, a.bytes = a.messages+messages, a.bytes+bytes
}

// grant allows messages to be stored.
type grant struct {
	amount
	refusal error // if set, only behind an existing hold
}

// reserve returns a grant for as many of the messages as fit, or an error if none does.
func (r *Retrier) reserve(ctx context.Context, all []DeadMessage) (g grant, err error) {
	m, limit := &r.room, &r.config
	if !take(ctx, m.lock) {
		return g, ctx.Err()
	}
	defer func() { <-m.lock }()
	if time.Since(m.surveyed) > consumerstore.UpkeepInterval ||
		m.added.messages > limit.MaxMessages/20 || m.added.bytes > limit.MaxBytes/20 {
		if m.found, err = r.store.survey(ctx); err != nil {
			return g, err
		}
		m.surveyed, m.added = time.Now(), amount{}
	}
	messages := limit.MaxMessages - m.found.Messages - m.added.messages - m.reserved.messages
	bytes := limit.MaxBytes - m.found.Bytes - m.added.bytes - m.reserved.bytes
	for _, d := range all {
		if g.messages >= messages || g.bytes+int64(len(d.Payload)) > bytes {
			break
		}
		g.add(1, int64(len(d.Payload)))
	}
	switch {
	case g.messages == 0:
		return g, fmt.Errorf("inbox: waiting messages have reached the limit of %d, or %d bytes; "+
			"fix, park or discard the failing ones", limit.MaxMessages, limit.MaxBytes)
	case m.found.mixed:
		g.refusal = errMixed
	}
	m.reserved.add(g.messages, g.bytes)
	return g, nil
}

func (r *Retrier) release(g grant, used bool) {
	r.room.lock <- struct{}{}
	defer func() { <-r.room.lock }()
	r.room.reserved.add(-g.messages, -g.bytes)
	if used {
		r.room.added.add(g.messages, g.bytes)
	}
}
