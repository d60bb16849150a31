package inbox

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/roster"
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

// warnedOfRights holds when warnIfDenied last logged, by consumer. A consumer can have an inbox in
// each of many stores.
var warnedOfRights sync.Map

// warnIfDenied logs, once an hour, that the role may not leave or read notices. Every use of the
// notices calls it, so that a program without a service or Maintain reports the missing grant too.
// An inbox has no logger of its own.
func (i *Inbox[Tx]) warnIfDenied(ctx context.Context, err error) {
	if !isDenied(err) {
		return
	}
	if last, ok := warnedOfRights.Load(i.consumer); ok && time.Since(last.(time.Time)) < time.Hour {
		return
	}
	warnedOfRights.Store(i.consumer, time.Now())
	slog.WarnContext(ctx, roster.NoticesDenied.Risk, "fix", roster.NoticesDenied.Fix,
		"consumer", i.consumer)
}
