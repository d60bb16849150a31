// Package logs limits repeated log lines, and names the work to which a line belongs.
package logs

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"
)

// A kind of line may appear burst times, and then once per interval.
type allowance struct {
	burst    int
	interval time.Duration
}

var (
	generalLines = allowance{5, time.Minute}
	messageLines = allowance{20, 10 * time.Second} // each has the id of an event or job
)

// maxKinds bounds the memory. Beyond it, lines with the same message share an allowance.
const maxKinds = 200

// Limit returns a logger that drops frequent repetitions of a warning or error that has an "error"
// attribute. The next such line counts them as "suppressed". A line at level Error with an "id"
// records a final outcome, and is never dropped.
func Limit(l *slog.Logger) *slog.Logger {
	if _, ok := l.Handler().(limited); ok {
		return l
	}
	return slog.New(limited{Handler: l.Handler(), limiter: &limiter{kinds: map[kind]*usage{}}})
}

// kind identifies lines that repeat each other.
type kind struct {
	message, subject, cause string
	hasID                   bool
}

func (k *kind) add(a slog.Attr) bool {
	switch a.Key {
	case "consumer", "queue", "topic", "endpoint":
		k.subject += a.Value.String() + "\x00"
	case "error":
		// An outage fails many operations with the same innermost error.
		text, _, _ := strings.Cut(strings.TrimSpace(a.Value.String()), "\n")
		k.cause = Pattern(text[strings.LastIndex(text, ": ")+1:])
	case "id":
		k.hasID = true
	}
	return true
}

type limited struct {
	slog.Handler
	limiter *limiter
	kind    kind // of the attributes that were added with WithAttrs
}

func (h limited) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		h.kind.add(a)
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

func (h limited) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

func (h limited) Handle(ctx context.Context, r slog.Record) error {
	k := h.kind
	k.message = r.Message
	r.Attrs(k.add)
	if r.Level < slog.LevelWarn || k.cause == "" || r.Level >= slog.LevelError && k.hasID {
		return h.Handler.Handle(ctx, r)
	}
	suppressed, ok := h.limiter.admit(k)
	if !ok {
		return nil
	}
	if suppressed > 0 {
		r = r.Clone()
		r.Add("suppressed", suppressed)
	}
	return h.Handler.Handle(ctx, r)
}

type limiter struct {
	mu    sync.Mutex
	kinds map[kind]*usage
}

type usage struct {
	restored   time.Time // when the whole burst is available again
	suppressed int
}

func (l *limiter) admit(k kind) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, a := time.Now(), generalLines
	if k.hasID {
		a = messageLines
	}
	u := l.usageOf(k, now)
	used := max(0, u.restored.Sub(now)) + a.interval
	if used > time.Duration(a.burst)*a.interval {
		u.suppressed++
		return 0, false
	}
	suppressed, *u = u.suppressed, usage{restored: now.Add(used)}
	return suppressed, true
}

func (l *limiter) usageOf(k kind, now time.Time) *usage {
	if l.kinds[k] == nil && len(l.kinds) >= maxKinds {
		maps.DeleteFunc(l.kinds,
			func(_ kind, u *usage) bool { return now.Sub(u.restored) > time.Minute })
		if len(l.kinds) >= maxKinds {
			k.subject, k.cause = "", ""
		}
	}
	if l.kinds[k] == nil {
		l.kinds[k] = new(usage)
	}
	return l.kinds[k]
}
