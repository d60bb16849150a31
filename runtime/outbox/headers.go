package outbox

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// MaxHeaderBytes is the maximum total size of an event's header names and values.
const MaxHeaderBytes = 8192

var errHeaderBytes = fmt.Errorf("at most %d are allowed", MaxHeaderBytes)

// propagated has the headers that carry a trace from outside (W3C Trace Context and Baggage), in
// the order in which they get the room that is left. The service did not make them, so an invalid
// one is dropped, and the event is enqueued without it.
var propagated = []string{eventstore.HeaderTraceparent, "tracestate", "baggage"}

// canonicalName returns the name in lower case if it is that of a propagated header.
func canonicalName(name string) string {
	if lower := strings.ToLower(name); slices.Contains(propagated, lower) {
		return lower
	}
	return name
}

// encodeHeaders returns headers as a JSON object, or nil for none.
func encodeHeaders(headers map[string]string) ([]byte, error) {
	kept, size := map[string]string{}, 0
	for name, value := range headers {
		if slices.Contains(propagated, name) {
			continue
		}
		if err := checkHeader(name, value); err != nil {
			return nil, err
		}
		kept[name], size = value, size+len(name)+len(value)
	}
	if size > MaxHeaderBytes {
		return nil, fmt.Errorf("headers have %d bytes, %w", size, errHeaderBytes)
	}
	addFitting(kept, size, headers, propagated)
	if len(kept) == 0 {
		return nil, nil
	}
	return json.Marshal(kept)
}

// AcceptHeaders returns the headers of an external message that can be passed to WithHeader on any
// broker: those of ValidHeaders, without the names that a broker reserves.
func AcceptHeaders(headers map[string]string) map[string]string {
	headers = maps.Clone(headers)
	maps.DeleteFunc(headers, func(name, _ string) bool { return reservedByABroker(name) })
	return ValidHeaders(headers)
}

// ValidHeaders returns the headers that an event can carry, with the names of propagated headers in
// lower case. It drops headers that are invalid or do not fit in MaxHeaderBytes, taking trace
// headers first and the rest in name order.
func ValidHeaders(headers map[string]string) map[string]string {
	given, kept := map[string]string{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if value := headers[name]; isStoreHeader(name, value) && len(value) <= maxStoreHeader &&
			checkHeader(name, value) == nil {
			kept[eventstore.HeaderStore] = value // the relay adds it beyond the limit
		} else if name == relayed.EnqueuedHeader && len(value) == 16 &&
			strings.Trim(value, "0123456789") == "" {
			kept[name] = value // so does the database
		} else {
			given[canonicalName(name)] = value // the lower case comes last, and counts
		}
	}
	addFitting(kept, 0, given, append(slices.Clone(propagated), slices.Sorted(maps.Keys(given))...))
	return kept
}

// addFitting adds the named headers to kept, whose size is given, if they are valid and have room.
func addFitting(kept map[string]string, size int, headers map[string]string, names []string) {
	for _, name := range names {
		value, found := headers[name]
		_, known := kept[name]
		if !found || known || size+len(name)+len(value) > MaxHeaderBytes ||
			checkHeader(name, value) != nil {
			continue
		}
		// tracestate is part of traceparent (3.3)
		if name == "tracestate" && kept[eventstore.HeaderTraceparent] == "" {
			continue
		}
		kept[name], size = value, size+len(name)+len(value)
	}
}

// reservedByABroker reports whether some broker's binding uses a header name. Others deliver it.
func reservedByABroker(name string) bool {
	name = strings.ToLower(name)
	return name == "content-type" || strings.HasPrefix(name, "ce_") ||
		strings.HasPrefix(name, "nats-")
}

var warnedOfReserved atomic.Bool

// warnOfReserved reports the process's first header that some broker would refuse.
func warnOfReserved(ctx context.Context, headers map[string]string) {
	for name, value := range headers {
		agrees := strings.EqualFold(name, "content-type") &&
			strings.HasPrefix(value, "application/json")
		if !agrees && reservedByABroker(name) && !warnedOfReserved.Swap(true) {
			slog.WarnContext(ctx, "outbox: some brokers reserve this header, and the event would "+
				"become a dead letter there; choose another name", "header", name)
		}
	}
}

// checkHeader adds the form of a traceparent to the rule for all headers.
func checkHeader(name, value string) error {
	if err := propagation.CheckHeader(name, value); err != nil {
		return err
	}
	if name == eventstore.HeaderTraceparent && !isTraceparent(value) {
		return fmt.Errorf("header %q: not a traceparent", name)
	}
	return nil
}
