package inbox

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// During a rolling deploy, a replica must not acknowledge an event that only the other release
// handles. Package presence keeps the notices by which releases find each other, and this file
// decides what they mean for a message.

// newEventGrace is the time for the consumers of a release to follow its producers.
const newEventGrace = time.Minute

// usesNotices reports whether the inbox knows where its events come from, as generated ones do.
func (i *engine) usesNotices() bool {
	return i.config.Catalogue.Service != "" || len(i.config.Sources) > 0
}

// handled describes this release to the others.
func (i *engine) handled(ctx context.Context) (presence.Handled, error) {
	respectsHolds, err := i.stored.ProbeHolds(ctx)
	names := slices.AppendSeq(i.wireNames(), maps.Keys(i.names))
	slices.Sort(names)
	return presence.Handled{Events: names, RespectsHolds: respectsHolds}, err
}

func (i *engine) reannounce(ctx context.Context) error {
	if !i.usesNotices() {
		return nil
	}
	return i.notices.Reannounce(ctx)
}

func (i *engine) holdsIgnored(ctx context.Context) (bool, error) {
	if !i.usesNotices() {
		return false, nil
	}
	return i.notices.HoldsIgnored(ctx)
}

// unknownPolicy returns the policy for an event of which this release handles no version. It is
// Config.Unknown, but a stored message is not ignored: only a release that wanted it can have
// stored it.
func (i *engine) unknownPolicy(ctx context.Context) Policy {
	if i.config.Unknown == PolicyIgnore && i.stored.IsStored(ctx) {
		return PolicyWait
	}
	return i.config.Unknown
}

// isNew reports whether m is an event of the consumer's own service that only a newer release
// knows.
func (i *engine) isNew(m *outbox.Message) bool {
	return m.Source != "" && m.Source == i.config.Catalogue.Service && !i.catalogue[m.Type] &&
		i.expects(m.Source)
}

// ignoreUnlessWanted ignores an event of which this release handles no version, unless another
// release may handle it.
func (i *engine) ignoreUnlessWanted(ctx context.Context, m *outbox.Message) (Outcome, error) {
	if !i.usesNotices() || i.unknownPolicy(ctx) == PolicyIgnore {
		return OutcomeIgnored, nil
	}
	switch wanted, err := i.isWanted(ctx, m); {
	case handlertx.IsDenied(err): // no replica can leave notices
		if i.isNew(m) {
			return i.applyOrRecordFailure(ctx, m, i.callHandler)
		}
	case err != nil:
		return i.recordFailure(ctx, m, i.failure(m, false, err))
	case wanted:
		return i.applyOrRecordFailure(ctx, m, i.callHandler)
	}
	return OutcomeIgnored, nil
}

var errUnhandled = errors.New("no running release handles the event; " +
	"deploy one that handles it and replay it, or discard it")

// isWanted reports whether a release that handles m is running, or may be about to start. It
// returns errUnhandled if none has started within newEventGrace, or if m is waiting for one that
// has been rolled back.
func (i *engine) isWanted(ctx context.Context, m *outbox.Message) (bool, error) {
	switch running, age, err := i.notices.Wanted(ctx, i.announcedName(m.Type, m.Topic)); {
	case err != nil || running:
		return err == nil, err
	case age != presence.Absent && i.stored.IsStored(ctx):
		return false, errUnhandled
	}
	known, imported := i.config.Imported[m.Source]
	isNewImport := imported && !slices.Contains(known, m.Type)
	switch {
	case i.config.Unknown == PolicyPark: // which delays no key
		return i.isNew(m) || isNewImport, nil
	case !i.isNew(m):
		if m.Source == i.config.Catalogue.Service && i.catalogue[m.Type] {
			i.notices.AnnounceIgnored(ctx, m.Type)
		}
		return false, nil
	}
	switch ignored, err := i.notices.Ignored(ctx, m.Type); {
	case err != nil || ignored:
		return false, err
	case i.notices.SinceFirstAsked(m.Type) < newEventGrace:
		return true, nil
	default:
		return false, errUnhandled
	}
}
