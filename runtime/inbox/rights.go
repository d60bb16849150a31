package inbox

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/internal/roster"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// probes is the kind of a notice that is never committed.
const probes = "probes:"

// probeNotices returns the error that leaving and reading a notice would cause. It changes nothing.
func (i *Inbox[Tx]) probeNotices(ctx context.Context) error {
	if !i.usesNotices() {
		return nil
	}
	notice := i.notice(probes, "")
	if _, err := i.store.ReadAttempts(ctx, notice); err != nil {
		return err
	}
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
		_, err := i.store.CountFailure(ctx, tx, CountFailureParams(notice))
		return cmp.Or(err, errOnlyAsked)
	}})
	if errors.Is(err, errOnlyAsked) {
		return nil
	}
	return err
}

// warnedOfRights holds the names of the consumers that warnOfRights has logged.
var warnedOfRights sync.Map

// warnOfRights logs the first event that a consumer acknowledges without being able to ask whether
// another release handles it. An inbox has no logger of its own.
func (i *Inbox[Tx]) warnOfRights(ctx context.Context, m *outbox.Message) {
	if _, warned := warnedOfRights.LoadOrStore(i.consumer, true); !warned {
		slog.WarnContext(ctx, roster.NoticesDenied.Risk, "fix", roster.NoticesDenied.Fix,
			"consumer", i.consumer, "event", m.TypeName(), "id", m.ID)
	}
}
