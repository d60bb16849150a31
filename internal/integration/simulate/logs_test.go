//go:build servers

package simulate_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
)

// tenantLines adds the tenant of its context to each line, as a program's own handler can.
type tenantLines struct{ slog.Handler }

type lines struct {
	mu  sync.Mutex
	all []string
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, string(line))
	return len(line), nil
}

func (h tenantLines) Handle(ctx context.Context, r slog.Record) error {
	r.Add("context", tenantIn(ctx))
	return h.Handler.Handle(ctx, r)
}

func (h tenantLines) WithAttrs(attrs []slog.Attr) slog.Handler {
	return tenantLines{h.Handler.WithAttrs(attrs)}
}

// logTo replaces a replica's logger. It must precede a change that builds a transport.
func logTo(l *lines) simulate.Change {
	return func(c *service.Config) { c.Logger = slog.New(tenantLines{slog.NewTextHandler(l, nil)}) }
}

// wantTenant checks every line that has an id, and that such lines include the given texts.
func (l *lines) wantTenant(w *simulate.World, texts ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var aboutWork string
	for _, line := range l.all {
		if !strings.Contains(line, " id=") {
			continue
		}
		aboutWork += line
		if !strings.Contains(line, "headers.tenant=north") ||
			!strings.Contains(line, "context=north") || strings.Contains(line, "secret") {
			w.Errorf("want the propagated header, and no other, in: %s", line)
		}
	}
	for _, text := range texts {
		w.Want(fmt.Sprintf("a line has %q", text), strings.Contains(aboutWork, text), true)
	}
}

func TestLinesAboutWorkHaveItsPropagatedHeaders(t *testing.T) {
	onEveryTransport(t, func(w *simulate.World, use simulate.Change, _ bool) {
		store, log := w.Single(), new(lines)
		w.Before = func(context.Context, string, string) error { return errRates }
		store.Event(outbox.WithHeader("tenant", "north"), outbox.WithHeader("token", "secret"))
		store.Job(1, jobs.WithHeader("tenant", "north"), jobs.WithHeader("token", "secret"))

		w.Start(logTo(log), use, func(c *service.Config) {
			consumer := c.Handlers.Consumers[0].Inbox.(*inbox.Inbox[*sql.Tx])
			config := consumer.Config()
			config.MaxAttempts = 3
			consumer.Configure(config)
		})
		simulate.Pass(time.Minute)
		log.wantTenant(w, "was not applied", "parked the message", "attempt ended with an error")
	})
}

func TestLineAboutADeadLetterHasItsPropagatedHeaders(t *testing.T) {
	withoutBroker(t, func(w *simulate.World, direct simulate.Change) {
		store, log := w.Single(), new(lines)
		w.Before = func(context.Context, string, string) error { return errRates }
		store.Event(outbox.WithHeader("tenant", "north"), outbox.WithHeader("token", "secret"))

		w.Start(logTo(log), direct, func(c *service.Config) { c.Relay.MaxAttempts = 1 })
		simulate.Pass(time.Minute)
		log.wantTenant(w, "became a dead letter")
	})
}
