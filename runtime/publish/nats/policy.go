package outboxnats

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// policyProblems checks a consumer that should deliver the whole stream. Another policy is refused
// only if the consumer was never used and is about to skip a stored message, and else logged.
func policyProblems(
	ctx context.Context, js jetstream.JetStream, c *jetstream.ConsumerInfo,
) []string {
	if c.Config.DeliverPolicy == jetstream.DeliverAllPolicy {
		return nil
	}
	text := fmt.Sprintf("its DeliverPolicy %q skips messages: recreate it with DeliverAllPolicy, "+
		"or set the same policy in the config", c.Config.DeliverPolicy)
	if c.Delivered.Consumer == 0 && c.NumWaiting == 0 && skipsStored(ctx, js, c) {
		return []string{text}
	}
	slog.WarnContext(ctx, "outboxnats: consumer "+c.Name+": "+text)
	return nil
}

// skipsStored reports whether the stream is known to hold a message that an unused consumer will
// not deliver.
func skipsStored(ctx context.Context, js jetstream.JetStream, c *jetstream.ConsumerInfo) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLatency)
	defer cancel()
	stream, err := js.Stream(ctx, c.Stream)
	if err != nil {
		return false
	}

	// Equal counts show that nothing is skipped, and need no right to get messages. Unequal counts
	// prove nothing, because the server updates NumPending some time after it stores a message.
	bySubject, stored := countStored(ctx, stream, filters(c.Config))
	if stored <= c.NumPending {
		return false
	}

	// An unused consumer starts at the sequence after Delivered.Stream.
	for _, filter := range filters(c.Config) {
		oldest, err := stream.GetMsg(ctx, 1, jetstream.WithGetMsgSubject(filter))
		if err == nil && oldest.Sequence <= c.Delivered.Stream {
			return true
		}
	}

	// This policy also skips each later message that had a successor when the consumer was created.
	if c.Config.DeliverPolicy == jetstream.DeliverLastPerSubjectPolicy {
		for subject, count := range bySubject {
			if count > 1 && hadTwoMessages(ctx, stream, subject, c.Created) {
				return true
			}
		}
	}
	return false
}

// countStored counts the stream's messages that match the filters. It leaves out a filter whose
// request fails.
func countStored(
	ctx context.Context, stream jetstream.Stream, filters []string,
) (bySubject map[string]uint64, total uint64) {
	bySubject = map[string]uint64{}
	for _, filter := range filters {
		if info, err := stream.Info(ctx, jetstream.WithSubjectFilter(filter)); err == nil {
			maps.Copy(bySubject, info.State.Subjects)
		}
	}
	for _, count := range bySubject {
		total += count
	}
	return bySubject, total
}

// hadTwoMessages reports whether a subject's second message is known to be older than t.
func hadTwoMessages(
	ctx context.Context, stream jetstream.Stream, subject string, t time.Time,
) bool {
	first, err := stream.GetMsg(ctx, 1, jetstream.WithGetMsgSubject(subject))
	if err != nil {
		return false
	}
	second, err := stream.GetMsg(ctx, first.Sequence+1, jetstream.WithGetMsgSubject(subject))
	return err == nil && second.Time.Before(t)
}
