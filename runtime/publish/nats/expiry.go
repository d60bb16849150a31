package outboxnats

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// shortestLife returns for how long a stream's limits keep a message at least, or 0 without limits.
// A size limit can remove a message of any age, and counts as a second.
func shortestLife(c jetstream.StreamConfig) time.Duration {
	if len(streamLimits(c)) > 0 {
		return min(cmp.Or(c.MaxAge, time.Second), time.Second)
	}
	return c.MaxAge
}

// inspectionInterval keeps the position well ahead of the stream's limits.
func inspectionInterval(c jetstream.StreamConfig) time.Duration {
	const longest = 10 * time.Second
	return min(cmp.Or(shortestLife(c)/10, longest), longest)
}

// getsEveryMessage reports whether the stream has only messages of this consumer.
func (s *source) getsEveryMessage(c jetstream.StreamConfig) bool {
	hasOtherSubjects := c.Mirror != nil || len(c.Sources) > 0 || c.SubjectTransform != nil ||
		len(uncovered(s.filters, c.Subjects)) > 0
	return !hasOtherSubjects || slices.Contains(s.filters, ">")
}

// removesOnlyByLimits reports whether it is a stream's limits that move its first sequence. Under
// another policy, acknowledgements do that too. Without limits, only an operator does.
func removesOnlyByLimits(c jetstream.StreamConfig) bool {
	return shortestLife(c) > 0 && c.Retention == jetstream.LimitsPolicy
}

// reportExpiredAtStart reports a loss if messages that the consumer may not have handled have left
// the stream since its previous reader. It returns the first message that may be unhandled.
func (r *reader) reportExpiredAtStart(
	ctx context.Context, durable *jetstream.ConsumerInfo, stream *jetstream.StreamInfo,
	previous *consumed.Position,
) (unhandled uint64) {
	config, first := stream.Config, stream.State.FirstSeq
	unhandled = max(durable.Delivered.Stream, r.floor) + 1
	var isLoss bool
	if previous == nil {
		// A gap in a shared stream says nothing, because the durable counts no skipped message.
		hasOutlivedMessages := config.MaxAge > 0 && time.Since(durable.Created) > config.MaxAge
		isNew := durable.Delivered.Consumer == 0 && !hasOutlivedMessages
		isLoss = r.getsEveryMessage(config) && !isNew
	} else {
		// A replica that saves no position, such as one of an earlier release, may have read on.
		isOutdated := durable.Delivered.Stream > uint64(previous.LastRead) &&
			durable.AckFloor.Stream >= first
		unhandled = max(unhandled, uint64(previous.Unhandled))
		if removesOnlyByLimits(config) && !isOutdated {
			unhandled = uint64(previous.Unhandled)
		}
		isLoss = r.getsEveryMessage(config) || removesOnlyByLimits(config)
	}

	if isLoss && first > unhandled {
		r.reportLoss(ctx, unhandled, first-1)
	}
	return unhandled
}

// reportExpired reports a loss if the stream's limits have overtaken a running reader. That cannot
// happen to one that has recently found no further messages.
func (r *reader) reportExpired(ctx context.Context, stream *jetstream.StreamInfo) {
	config, removed := stream.Config, max(stream.State.FirstSeq, 1)-1
	passed := r.position.pass(removed)
	life := shortestLife(config)
	isBehind := life > 0 && time.Since(r.drained) >= life
	isLoss := r.getsEveryMessage(config) || removesOnlyByLimits(config)
	if isBehind && isLoss && removed > passed {
		r.reportLoss(ctx, passed+1, removed)
	}
}

func (s *source) reportLoss(ctx context.Context, from, to uint64) {
	const cause = "messages expired before the consumer handled them"
	s.log.ErrorContext(ctx, "outboxnats: "+cause+", so events may be lost; raise the "+
		"stream's MaxAge or size limit", "durable", s.name, "from", from, "to", to)
	env.From(ctx).ReportLoss(strings.Join(s.filters, ", "), cause)
}
