// Package propagation keeps the headers that follow the work in a context. The catalogue's key
// propagate lists their names.
//
// All of a context's headers are one value. A handler's context replaces that value as a whole, so
// it inherits nothing from the context of a service, a request or another message.
package propagation

import (
	"context"
	"fmt"
	"maps"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
)

type key struct{}

// Headers are the headers of a context.
type Headers struct {
	values    map[string]string
	inherited map[string]string // those of the event or job that is being handled
}

// Of returns the headers of ctx.
func Of(ctx context.Context) Headers {
	headers, _ := enclosing.Value(ctx, key{}).(Headers)
	return headers
}

// From returns the headers of ctx by name. The caller must not modify them.
func From(ctx context.Context) map[string]string { return Of(ctx).values }

// With returns a context that has one more header than ctx, or another value for it.
func With(ctx context.Context, name, value string) context.Context {
	before, values := Of(ctx), map[string]string{}
	maps.Copy(values, before.values)
	values[name] = value
	return context.WithValue(ctx, key{}, Headers{values, before.inherited})
}

// Only returns a context that has the named headers of a message, and no others.
func Only(ctx context.Context, names []string, ofMessage map[string]string) context.Context {
	var headers map[string]string
	for _, name := range names {
		if value := ofMessage[name]; value != "" {
			if headers == nil {
				headers = map[string]string{}
			}
			headers[name] = value
		}
	}
	if headers == nil && From(ctx) == nil {
		return ctx
	}
	return context.WithValue(ctx, key{}, Headers{headers, headers})
}

// Without returns a context that has no headers, for work that serves several messages.
func Without(ctx context.Context) context.Context { return Only(ctx, nil, nil) }

// maxValueBytes is the limit of Pub/Sub, which any service that inherits a value may be using.
const maxValueBytes = 1024

// Add returns the headers of a new event or job: those given as options, and any further named ones
// of a context. It does not modify given. Its error names a header, but not its value. The caller
// must still check the headers; see CheckHeader.
//
// The limit on a value's size applies where the value is first enqueued. An inherited value is
// passed on as it is, because refusing it would fail every run of the handler.
func Add(given map[string]string, ofContext Headers, names []string) (map[string]string, error) {
	all := given
	for _, name := range names {
		value, isGiven := given[name]
		if !isGiven {
			value = ofContext.values[name]
		}
		if len(value) > maxValueBytes && !ofContext.isInherited(name, value) {
			return nil, fmt.Errorf("header %q: the value exceeds %d bytes", name, maxValueBytes)
		}
		if isGiven || value == "" {
			continue
		}

		if len(all) == len(given) {
			all = map[string]string{}
			maps.Copy(all, given)
		}
		all[name] = value
	}
	return all, nil
}

// Largest returns the name of the header with the longest value, for an error about their size.
func Largest(headers map[string]string) (largest string) {
	for name, value := range headers {
		if len(value) >= len(headers[largest]) {
			largest = name
		}
	}
	return largest
}
