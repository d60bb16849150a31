package logs

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
)

// WithHeaders returns the logger for the lines about one event, message or job. Each line has the
// named headers of that work as the group "headers". The line's context has them too, and no
// others, for a program's own slog.Handler.
func WithHeaders(log *slog.Logger, names []string, ofWork map[string]string) *slog.Logger {
	var attrs []any
	named := map[string]string{}
	for _, name := range names {
		if value := ofWork[name]; value != "" {
			attrs = append(attrs, slog.String(name, value))
			named[name] = value
		}
	}
	log = slog.New(withHeaders{log.Handler(), names, named})
	if attrs == nil {
		return log
	}
	return log.With(slog.Group("headers", attrs...))
}

// WithHeadersOf is WithHeaders for work whose context has its headers.
func WithHeadersOf(ctx context.Context, log *slog.Logger) *slog.Logger {
	headers := propagation.From(ctx)
	return WithHeaders(log, slices.Sorted(maps.Keys(headers)), headers)
}

type withHeaders struct {
	slog.Handler
	names  []string
	ofWork map[string]string
}

func (h withHeaders) Handle(ctx context.Context, r slog.Record) error {
	return h.Handler.Handle(propagation.Only(ctx, h.names, h.ofWork), r)
}

func (h withHeaders) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h withHeaders) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
