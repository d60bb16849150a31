package outboxnats

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// expiry schedules a source's checks for unread messages that the stream's limits have removed.
type expiry struct {
	mu       sync.Mutex
	maxAge   time.Duration // at the last check
	caughtUp time.Time     // when the last pull began that found no further messages
	next     time.Time     // the earliest time of the next check
}

func (e *expiry) noteCaughtUp(at time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.caughtUp = at
}

// reportExpired reports a loss if the stream has dropped messages beyond the consumer's position.
// It must run before a pull, which moves that position. A consumer that keeps up is not checked.
func (s *source) reportExpired(ctx context.Context) {
	e := &s.expiry
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Now().Before(e.next) || time.Since(e.caughtUp) < e.maxAge {
		return
	}
	c, err := s.info(ctx)
	if err != nil {
		return // the pull reports it
	}
	e.next = time.Now().Add(10 * time.Minute)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stream, err := s.js.Stream(ctx, s.stream)
	if err != nil {
		return // a subscriber does not need the right to read the stream's info
	}

	config, first := stream.CachedInfo().Config, stream.CachedInfo().State.FirstSeq
	hasSizeLimit := len(streamLimits(config)) > 0
	if config.MaxAge == 0 && !hasSizeLimit || config.Retention != jetstream.LimitsPolicy {
		return // under other policies, acknowledgements also remove messages
	}
	e.maxAge = config.MaxAge
	if hasSizeLimit { // which can remove a message of any age
		e.maxAge = min(cmp.Or(config.MaxAge, time.Second), time.Second)
	}
	e.next = time.Now().Add(min(e.maxAge/10, 10*time.Second))

	unread := max(c.Delivered.Stream, s.floor) + 1
	hasOutlivedMessages := config.MaxAge > 0 && time.Since(c.Created) > config.MaxAge
	if first > unread && (c.Delivered.Consumer > 0 || hasOutlivedMessages) {
		const cause = "messages expired before the consumer read them"
		s.log.ErrorContext(ctx, "outboxnats: "+cause+", so events may be lost; raise the "+
			"stream's MaxAge or size limit", "durable", s.name, "from", unread, "to", first-1)
		env.From(ctx).ReportLoss(strings.Join(filters(c.Config), ", "), cause)
	}
}
