package presence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The kinds of notice. The store's method Forget deletes a notice after a week without renewal.
const (
	handles = "handles:" // a running release handles the event
	ignores = "ignores:" // a release has the event in its catalogue, and does not handle it
	// A process that respects holds keeps this count equal to that of handles. A difference shows
	// that a process has run which does not, and renews the notice overtakes.
	respects  = "respects:"
	overtakes = "overtakes:"
	// The count of pauses is odd while the consumer is paused.
	pauses = "pauses:"
	// reserves stops the retries and replays of a key while a command changes the key's messages.
	reserves = "reserves:"
	// polls has all processes visit an idle store's inboxes, and so renew their own notices. The
	// query Peek counts it.
	polls  = "polls:"
	probes = "probes:" // tests the role's rights, and is never committed
)

// notice is the key of a notice's row.
type notice = consumerstore.ReadAttemptsParams

func noticeOf(kind, consumer, subject string) notice {
	return notice{Consumer: kind + consumer, Event: uuid.NewSHA1(uuid.Nil, []byte(subject))}
}

// Notices reads and writes the notices of one consumer in one store. It is safe for concurrent use.
type Notices struct {
	consumer string
	store    consumerstore.Store
	handled  func(context.Context) (Handled, error)
	counts   Stopwatch[notice]
	ignored  sync.Map // when this process last renewed ignores, by event

	mu        sync.Mutex
	announced time.Time
	err       error         // of the last announcement
	first     chan struct{} // closed when the first announcement has ended
}

// NewNotices returns a consumer's notices. It calls handled before each announcement.
func NewNotices(
	consumer string, store consumerstore.Store, handled func(context.Context) (Handled, error),
) *Notices {
	return &Notices{consumer: consumer, store: store, handled: handled}
}

func (n *Notices) key(kind, event string) notice { return noticeOf(kind, n.consumer, event) }

func (n *Notices) transact(ctx context.Context, run func(any) error) error {
	_, err := n.store.InTx(ctx,
		inboxstore.InTxParams[any]{Options: storage.TxOptions{Idle: interval}, Run: run})
	return err
}

// increment renews a notice, and returns its new count.
func (n *Notices) increment(ctx context.Context, tx any, key notice) (int32, error) {
	r, err := n.store.CountFailure(ctx, tx, consumerstore.CountFailureParams(key))
	return r.Attempts, err
}

// renew increments notices in one transaction.
func (n *Notices) renew(ctx context.Context, keys ...notice) error {
	err := n.transact(ctx, func(tx any) error {
		for _, key := range keys {
			if _, err := n.increment(ctx, tx, key); err != nil {
				return fmt.Errorf("inbox: notify other releases: %w", err)
			}
		}
		return nil
	})
	n.warnIfDenied(ctx, err)
	return err
}

// age returns the time since a notice was renewed. This process's own observation covers a
// database clock that was set back.
func (n *Notices) age(ctx context.Context, key notice) (time.Duration, error) {
	r, err := n.store.ReadAttempts(ctx, key)
	if err != nil {
		n.warnIfDenied(ctx, err)
		return Absent, fmt.Errorf("inbox: look for other releases: %w", err)
	}
	if r.Attempts == 0 {
		return Absent, nil
	}
	return max(r.Age, n.counts.Unchanged(key, r.Attempts)), nil
}

var errRollBack = errors.New("inbox: the notice was only a probe")

// Probe returns the error that leaving and reading a notice would cause. It changes nothing.
func (n *Notices) Probe(ctx context.Context) error {
	key := n.key(probes, "")
	if _, err := n.store.ReadAttempts(ctx, key); err != nil {
		return err
	}

	err := n.transact(ctx, func(tx any) error {
		_, err := n.increment(ctx, tx, key)
		return cmp.Or(err, errRollBack)
	})
	if errors.Is(err, errRollBack) {
		return nil
	}
	return err
}

// noticeWarnings holds a *grantWarning for each consumer, which can have an inbox in many stores.
var noticeWarnings sync.Map

// warnIfDenied logs that the role may not leave or read notices. Every use of the notices calls it,
// so that a program without a service or inbox.Maintain reports the missing grant too. An inbox has
// no logger of its own.
func (n *Notices) warnIfDenied(ctx context.Context, err error) {
	if handlertx.IsDenied(err) {
		w, _ := noticeWarnings.LoadOrStore(n.consumer, new(grantWarning))
		w.(*grantWarning).log(ctx, slog.Default(), NoticesDenied, "consumer", n.consumer)
	}
}
