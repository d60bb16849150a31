package outboxnats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
)

const (
	streamBytesVariable = "OUTBOXGEN_NATS_MAX_STREAM_BYTES"
	maxAgeVariable      = "OUTBOXGEN_NATS_MAX_AGE"

	codeMaxBytesRequired jetstream.ErrorCode = 10113
)

// createStream creates a topic's stream, and chooses a size if the account requires one. Without a
// size or an age, the stream keeps every message, and so grows until the server is full.
func (t *Transport) createStream(
	ctx context.Context, topic string, replicas int, log *slog.Logger,
) error {
	config := jetstream.StreamConfig{
		Name: validName(topic), Subjects: []string{topic}, Replicas: replicas,
		MaxBytes: t.config.MaxStreamBytes, MaxAge: t.config.MaxAge,
	}
	if config.MaxBytes <= 0 {
		_, err := EnsureStream(ctx, t.js, config)
		if err == nil && config.MaxAge == 0 {
			log.InfoContext(ctx, "outboxnats: created a stream that keeps every message until "+
				"the server is full; give it a MaxAge, and set "+maxAgeVariable+
				" for new streams", "stream", config.Name)
		}
		if !errors.Is(err, &jetstream.APIError{ErrorCode: codeMaxBytesRequired}) {
			return err
		}
		account, err := t.js.AccountInfo(ctx)
		if err != nil {
			return fmt.Errorf("outboxnats: read the account's limits: %w; set %s",
				err, streamBytesVariable)
		}
		config.MaxBytes = shareOf(account, config.Replicas)
	}
	config.Discard = jetstream.DiscardNew
	if _, err := EnsureStream(ctx, t.js, config); err != nil {
		return fmt.Errorf("%w; if the account has no room for %d bytes, set a lower %s",
			err, config.MaxBytes, streamBytesVariable)
	}
	return nil
}

// shareOf returns a size for a new stream. The server reserves that much storage at once, so the
// size leaves room for the account's other streams.
func shareOf(account *jetstream.AccountInfo, replicas int) int64 {
	const largest, mostStreams = 1 << 30, 32
	limits := account.Limits
	if tier, ok := account.Tiers[fmt.Sprint("R", replicas)]; ok {
		limits = tier.Limits
	}
	size, streams := int64(largest), mostStreams
	if limits.MaxStreams > 0 {
		streams = min(streams, limits.MaxStreams)
	}
	if limits.MaxStore > 0 {
		size = min(size, limits.MaxStore/int64(streams*replicas))
	}
	if limits.StoreMaxStreamBytes > 0 {
		size = min(size, limits.StoreMaxStreamBytes)
	}
	return size
}

// checkRoom reports a stream that refuses events because it is full, or that is certain to fill.
func checkRoom(about report.Subject, stream *jetstream.StreamInfo) {
	const smallestEvent = 256 // bytes, mostly of headers
	c, s := stream.Config, stream.State
	next := max(smallestEvent, s.Bytes/max(1, s.Msgs))
	switch {
	case c.Discard != jetstream.DiscardNew, c.MaxBytes <= 0 && c.MaxMsgs <= 0:
	case c.MaxBytes > 0 && int64(s.Bytes+next) > c.MaxBytes,
		c.MaxMsgs > 0 && int64(s.Msgs) >= c.MaxMsgs:
		about.Problem("its stream is full, so events stay in the outbox",
			"raise the stream's limit, or remove handled messages with MaxAge")
	case isNearlyFull(s.Bytes, c.MaxBytes), isNearlyFull(s.Msgs, c.MaxMsgs):
		about.Warning("its stream is over 80% full",
			"raise the stream's limit, or remove handled messages with MaxAge")
	case c.MaxAge == 0 && c.Retention == jetstream.LimitsPolicy:
		about.Warning("its stream has a size limit and removes nothing, so it will fill up",
			"give the stream a MaxAge, and set "+maxAgeVariable+" for new streams")
	}
}

// isNearlyFull reports whether over 80% of a limit is used. A limit below 1 stands for none.
func isNearlyFull(used uint64, limit int64) bool {
	return limit > 0 && float64(used) > 0.8*float64(limit)
}

// checkStorage warns if the account is about to reach a limit on its storage. Only the system
// account may read the server's own limit.
func (t *Transport) checkStorage(ctx context.Context, r *report.Report) error {
	account, err := t.js.AccountInfo(ctx)
	if err != nil {
		return err
	}

	// A tier's use counts every replica, and the server multiplies the tier's limit to match. It
	// does not multiply the limit of an account without tiers.
	isShort := isNearlyFull(account.Store, account.Limits.MaxStore)
	for name, tier := range account.Tiers {
		replicas, _ := strconv.ParseInt(strings.TrimPrefix(name, "R"), 10, 64)
		isShort = isShort || isNearlyFull(tier.Store, tier.Limits.MaxStore*max(1, replicas))
	}
	if isShort {
		r.About("", "").Warning("the account's storage is over 80% full",
			"raise its limit, or give the streams a MaxAge")
	}
	return nil
}
