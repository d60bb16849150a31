package inbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// During a rolling deploy, a replica must not acknowledge an event that only the other release
// handles. Replicas therefore leave each other notices. A notice is a row among the counts of
// failures, under a name that no consumer has: renewing it adds one, and Forget deletes it after a
// week without renewal.
const (
	handles = "handles:" // a running release handles the event
	ignores = "ignores:" // a release has the event in its catalogue, and does not handle it
	// A process that respects holds keeps this count equal to that of handles. A difference shows
	// that a process has run which does not, and renews the notice overtakes.
	respects  = "respects:"
	overtakes = "overtakes:"

	announceInterval = 10 * time.Second
	announceLease    = time.Minute
	newEventGrace    = time.Minute // for the consumers of a release to follow its producers
	ignoreInterval   = time.Hour
	maxNotices       = 10_000 // in memory: producers choose the names of events

	absent time.Duration = math.MaxInt64 // the age of a notice that does not exist
)

// fleet is a replica's view of the notices.
type fleet struct {
	mu        sync.Mutex
	announced time.Time
	err       error         // of the last announcement
	first     chan struct{} // closed when the first announcement has ended
	seen      map[ReadAttemptsParams]sighting
	ignored   sync.Map // when this process renewed ignores, by event of its catalogue
}

type sighting struct {
	count int32
	since time.Time
}

// unchanged returns for how long this process has seen a notice with the given count.
func (f *fleet) unchanged(notice ReadAttemptsParams, count int32) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s, ok := f.seen[notice]; ok && s.count == count {
		return time.Since(s.since)
	}
	if f.seen == nil || len(f.seen) >= maxNotices {
		f.seen = map[ReadAttemptsParams]sighting{}
	}
	f.seen[notice] = sighting{count, time.Now()}
	return 0
}

// notice returns the key of a notice. It is a stored format.
func (i *Inbox[Tx]) notice(kind, event string) ReadAttemptsParams {
	return ReadAttemptsParams{
		Consumer: kind + i.consumer, Event: uuid.NewSHA1(uuid.Nil, []byte(event)),
	}
}

// age returns the time since a notice was renewed. This process's own observation covers older
// stores, which report no age, and a database clock that was set back.
func (i *Inbox[Tx]) age(ctx context.Context, notice ReadAttemptsParams) (time.Duration, error) {
	r, err := i.store.ReadAttempts(ctx, notice)
	if errors.Is(err, storage.ErrUnsupported) {
		_, err = i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
			counted, err := i.store.CountFailure(ctx, tx, CountFailureParams(notice))
			r.Attempts = counted.Attempts - 1
			return cmp.Or(err, errOnlyAsked)
		}})
	}
	if err != nil && !errors.Is(err, errOnlyAsked) {
		i.warnIfDenied(ctx, err)
		return absent, fmt.Errorf("inbox: look for other releases: %w", err)
	}
	if r.Attempts == 0 {
		return absent, nil
	}
	return max(r.Age, i.fleet.unchanged(notice, r.Attempts)), nil
}

func (i *Inbox[Tx]) renew(ctx context.Context, kind string, events ...string) error {
	_, err := i.store.InTx(ctx, InTxParams[Tx]{Options: brief, Run: func(tx Tx) error {
		older := false
		for _, event := range events {
			r, err := i.store.CountFailure(ctx, tx, CountFailureParams(i.notice(kind, event)))
			if err == nil && kind == handles && i.holds.support.Load() == supported {
				var differs bool
				differs, err = i.mirror(ctx, tx, event, r.Attempts)
				older = older || differs
			}
			if err != nil {
				return fmt.Errorf("inbox: notify other releases: %w", err)
			}
		}
		if !older {
			return nil
		}
		_, err := i.store.CountFailure(ctx, tx, CountFailureParams(i.notice(overtakes, "")))
		return err
	}})
	i.warnIfDenied(ctx, err)
	return err
}

// mirror renews the notice respects, and reports whether it had fallen behind that of handles.
func (i *Inbox[Tx]) mirror(ctx context.Context, tx Tx, event string, count int32) (bool, error) {
	n := i.notice(respects, event)
	r, err := i.store.CountFailure(ctx, tx, CountFailureParams(n))
	if err != nil || r.Attempts == count {
		return false, err
	}
	_, err = i.store.SetAttempts(ctx, tx,
		SetAttemptsParams{Consumer: n.Consumer, Event: n.Event, Attempts: count})
	return true, err
}

// isMixed reports whether a process that ignores holds has run within about a minute.
func (i *Inbox[Tx]) isMixed(ctx context.Context) (bool, error) {
	if !i.usesNotices() {
		return false, nil
	}
	if err := i.renewHandled(ctx); err != nil {
		return false, err
	}
	age, err := i.age(ctx, i.notice(overtakes, ""))
	return age < announceLease, err
}

func (i *Inbox[Tx]) renewHandled(ctx context.Context) error {
	if err := i.probeHolds(ctx); err != nil {
		return err
	}
	// Sorted, so that replicas lock the rows in the same order.
	names := slices.AppendSeq(i.wireNames(), maps.Keys(i.names))
	slices.Sort(names)
	return i.renew(ctx, handles, names...)
}

// usesNotices reports whether the inbox knows where its events come from, as generated ones do.
func (i *Inbox[Tx]) usesNotices() bool {
	return i.config.Catalogue.Service != "" || len(i.config.Sources) > 0
}

// announce renews the notices of the events that this release handles, if that is due. Otherwise it
// returns the error of the previous renewal. It waits for the first renewal: without the notices,
// another release would acknowledge a message that this one has returned to the broker.
func (i *Inbox[Tx]) announce(ctx context.Context) error {
	if !i.usesNotices() {
		return nil
	}
	f := &i.fleet
	f.mu.Lock()
	if time.Since(f.announced) < announceInterval {
		f.mu.Unlock()
		return f.lastError(ctx)
	}
	f.announced = time.Now()
	if f.first == nil {
		f.first = make(chan struct{})
		defer close(f.first)
	}
	f.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	err := i.renewHandled(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
	return err
}

// lastError waits for the first announcement, and returns the error of the last one.
func (f *fleet) lastError(ctx context.Context) error {
	select {
	case <-f.first:
	case <-ctx.Done():
		return ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// reannounce is announce, but retries at once after a failure.
func (i *Inbox[Tx]) reannounce(ctx context.Context) error {
	i.fleet.mu.Lock()
	if i.fleet.err != nil {
		i.fleet.announced = time.Time{}
	}
	i.fleet.mu.Unlock()
	return i.announce(ctx)
}

// unknownPolicy returns the policy for an event of which this release handles no version. It is
// Config.Unknown, but a stored message is not ignored: only a release that wanted it can have
// stored it.
func (i *Inbox[Tx]) unknownPolicy(ctx context.Context) Policy {
	if i.config.Unknown == PolicyIgnore && i.isStored(ctx) {
		return PolicyWait
	}
	return i.config.Unknown
}

// deliverUnhandled ignores an event of which this release handles no version, unless another
// release may handle it.
func (i *Inbox[Tx]) deliverUnhandled(ctx context.Context, m *outbox.Message) (Outcome, error) {
	if !i.usesNotices() || i.unknownPolicy(ctx) == PolicyIgnore {
		return OutcomeIgnored, nil
	}
	switch wanted, err := i.isWanted(ctx, m); {
	case isDenied(err), errors.Is(err, storage.ErrUnsupported): // no replica can leave notices
		if i.isNew(m) {
			return i.handle(ctx, m)
		}
	case err != nil:
		return i.fail(ctx, m, i.failure(m, false, err))
	case wanted:
		return i.handle(ctx, m)
	}
	return OutcomeIgnored, nil
}

var errUnhandled = errors.New("no running release handles the event; " +
	"deploy one that handles it and replay it, or discard it")

// isWanted reports whether a release that handles m is running, or may be about to start. It
// returns errUnhandled if none has started within newEventGrace, or if m is waiting for one that
// has been rolled back. Older generated code waits without that limit.
func (i *Inbox[Tx]) isWanted(ctx context.Context, m *outbox.Message) (bool, error) {
	switch running, age, err := i.isRunning(ctx, i.handlersNotice(m.Type, m.Topic)); {
	case err != nil || running:
		return err == nil, err
	case age != absent && i.isStored(ctx):
		return false, errUnhandled
	}
	known, imported := i.config.Imported[m.Source]
	isNewImport := imported && !slices.Contains(known, m.Type)
	switch {
	case i.config.Unknown == PolicyPark: // which delays no key
		return i.isNew(m) || isNewImport, nil
	case i.isOlder && isNewImport:
		return i.awaitsImport(ctx, m)
	case !i.isNew(m):
		i.announceIgnored(ctx, m)
		return false, nil
	}
	notice := i.notice(ignores, m.Type)
	switch age, err := i.age(ctx, notice); {
	case err != nil || age < 2*ignoreInterval:
		return false, err
	case i.isOlder, i.fleet.unchanged(i.notice("", m.Type), 0) < newEventGrace:
		return true, nil
	default:
		return false, errUnhandled
	}
}

// announceIgnored tells releases whose catalogue lacks m's event that they may ignore it too.
func (i *Inbox[Tx]) announceIgnored(ctx context.Context, m *outbox.Message) {
	if m.Source != i.config.Catalogue.Service || !i.catalogue[m.Type] {
		return
	}
	if at, ok := i.fleet.ignored.Load(m.Type); !ok || time.Since(at.(time.Time)) > ignoreInterval {
		i.fleet.ignored.Store(m.Type, time.Now())
		_ = i.renew(ctx, ignores, m.Type) // without the notice, they park the event
	}
}
