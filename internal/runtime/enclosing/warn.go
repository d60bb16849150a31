package enclosing

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// CheckEmit warns if a joined call enqueues an event or job that its handler does not declare.
// Refusing it would fail work that succeeds outside the handler.
func CheckEmit[T fmt.Stringer](ctx context.Context, kind T) {
	h := joinedHandler(ctx)
	if h != nil && h.Emits != nil && !slices.Contains(h.Emits, kind.String()) {
		h.warn(ctx, "outbox: a handler enqueued "+kind.String()+" through Atomically; add it to "+
			"the handler's emits in the catalogue")
	}
}

// warning identifies the repetitions of a warning.
type warning struct{ message, caller string }

// watcher receives the warnings and refusals about one store.
type watcher struct {
	store  any
	wants  func(message string) bool
	report func(...any)
	seen   map[warning]bool
}

var warnings = struct {
	sync.Mutex
	logged   map[warning]bool
	watchers map[*watcher]bool
}{logged: map[warning]bool{}, watchers: map[*watcher]bool{}}

// Watch passes each warning and refusal about a store's transactions to report once, even if a
// warning has been logged before. It is for test helpers. Report is not called after stop has
// returned.
func Watch(store any, report func(...any)) (stop func()) {
	return WatchSome(store, func(string) bool { return true }, report)
}

// WatchSome is Watch for the warnings whose message the function wants.
func WatchSome(store any, wants func(message string) bool, report func(...any)) (stop func()) {
	w := &watcher{store, wants, report, map[warning]bool{}}
	warnings.Lock()
	defer warnings.Unlock()
	warnings.watchers[w] = true
	return func() {
		warnings.Lock()
		defer warnings.Unlock()
		delete(warnings.watchers, w)
	}
}

// warn logs a message once for each call site.
func (h *Handler) warn(ctx context.Context, message string) {
	found := warning{message, caller()}
	h.tellWatchers(found)

	warnings.Lock()
	logged := warnings.logged[found]
	warnings.logged[found] = true
	warnings.Unlock()
	if !logged {
		slog.WarnContext(ctx, message, "caller", found.caller, "inside", h.describe())
	}
}

// tellWatchers reports a warning or refusal to the tests that watch the handler's store.
func (h *Handler) tellWatchers(found warning) {
	warnings.Lock()
	defer warnings.Unlock()
	for w := range warnings.watchers {
		if w.store == h.Store && w.wants(found.message) && !w.seen[found] {
			w.seen[found] = true
			w.report(fmt.Sprintf("%s, inside %s: %s", found.caller, h.describe(), found.message))
		}
	}
}

// describe names the owner of a transaction in messages.
func (h *Handler) describe() string {
	if h.Kind == "" {
		return "Atomically"
	}
	return h.Kind + " " + h.Name
}

// caller returns the file and line of the nearest call outside the runtime and generated code.
func caller() string {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		ours := strings.HasPrefix(f.Function, "github.com/outboxgen/outboxgen/runtime/") ||
			strings.HasPrefix(f.Function, "github.com/outboxgen/outboxgen/internal/runtime/") ||
			strings.HasSuffix(f.File, ".gen.go")
		if !ours || !more {
			return fmt.Sprint(f.File, ":", f.Line)
		}
	}
}
