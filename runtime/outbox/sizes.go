package outbox

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// SizeLimiter is implemented by publishers that can ask their broker how large a message may be.
type SizeLimiter interface {
	// MaxPayload returns the largest payload, in bytes, that the topic accepts with any key and
	// headers, or 0 if there is no limit.
	MaxPayload(ctx context.Context, topic string) (int, error)
}

// MaxEnvelopeBytes is an upper bound on the size of a message's attributes, key and headers.
const MaxEnvelopeBytes = 2 * MaxHeaderBytes

// OversizedTypes returns a warning for each type whose max_bytes exceeds the limit that the
// publisher reports. It skips types without max_bytes, and returns an error if it cannot query the
// broker. For a sweeper, it first returns the topics that are too small for the connector.
func OversizedTypes(
	ctx context.Context, publisher Publisher, types []PayloadType,
) (problems []string, err error) {
	if checker, ok := publisher.(limitChecker); ok {
		if _, refusal := checker.CheckLimits(ctx, types); refusal != nil {
			return strings.Split(refusal.Error(), "\n"), nil
		}
	}
	limiter, ok := publisher.(SizeLimiter)
	if !ok {
		return nil, nil
	}
	limits := map[string]int{}
	for _, t := range withMaxBytes(types) {
		limit, known := limits[t.Topic]
		if !known {
			if limit, err = limiter.MaxPayload(ctx, t.Topic); err != nil {
				return problems, err
			}
			limits[t.Topic] = limit
		}
		if limit > 0 && t.MaxBytes > limit {
			effect := "become dead letters"
			if t.Captured {
				effect = "stop Debezium"
			}
			problems = append(problems, fmt.Sprintf("events of %s may have %d bytes, but topic "+
				"%s accepts only %d, so larger ones %s; raise that limit, or "+
				"lower max_bytes in the catalogue to reject them before the commit",
				t, t.MaxBytes, t.Topic, limit, effect))
		}
	}
	return problems, nil
}

// withMaxBytes returns the types that have a max_bytes, by their names.
func withMaxBytes(types []PayloadType) []PayloadType {
	all := slices.Clone(types)
	all = slices.DeleteFunc(all, func(t PayloadType) bool { return t.MaxBytes == 0 })
	slices.SortFunc(all, func(a, b PayloadType) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// reportSizes logs which events are too large for the broker, or for the relay's memory. If the
// broker cannot be asked now, only command verify of package operate says so: the relay has more
// urgent things to report then.
func (r *Relay) reportSizes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.config.PublishTimeout)
	defer cancel()
	problems, _ := OversizedTypes(ctx, r.publisher, r.config.Types)
	for _, t := range withMaxBytes(r.config.Types) {
		if t.MaxBytes > r.config.MaxInFlightBytes {
			problems = append(problems, fmt.Sprintf("events of %s may have %d bytes, but "+
				"MaxInFlightBytes is %d, so the relay will exceed it and publish one of them "+
				"at a time; raise it, or lower max_bytes in the catalogue",
				t, t.MaxBytes, r.config.MaxInFlightBytes))
		}
	}
	for _, p := range problems {
		r.config.Logger.WarnContext(ctx, "outbox: "+p)
	}
}
