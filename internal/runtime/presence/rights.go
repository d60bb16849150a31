package presence

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// MissingGrant describes a table through which releases cannot tell each other what they handle.
type MissingGrant struct{ Risk, Fix string }

var (
	// NoticesDenied concerns every consumer.
	NoticesDenied = missingGrant("inbox_attempt",
		"a consumer can miss the events that it starts to handle in a rolling deploy")
	// AnnouncementsDenied concerns the replicas that have a Roster.
	AnnouncementsDenied = missingGrant("outbox_relay",
		"a consumer that is added in a rolling deploy can miss events")
)

func missingGrant(table, risk string) MissingGrant {
	return MissingGrant{
		Risk: "the database role lacks rights on " + table + ", so " + risk,
		Fix:  "run GRANT SELECT, INSERT, UPDATE, DELETE ON " + table + " TO the consumers' role",
	}
}

func unlessDenied(err error) error {
	if handlertx.IsDenied(err) {
		return nil
	}
	return err
}

const warnInterval = time.Hour

// grantWarning logs a missing grant at most once in warnInterval.
type grantWarning struct{ last atomic.Pointer[time.Time] }

func (w *grantWarning) log(ctx context.Context, to *slog.Logger, g MissingGrant, attrs ...any) {
	last, now := w.last.Load(), time.Now()
	if last != nil && now.Sub(*last) < warnInterval {
		return
	}
	if w.last.CompareAndSwap(last, &now) {
		to.WarnContext(ctx, g.Risk, append([]any{"fix", g.Fix}, attrs...)...)
	}
}

// recheckInterval is how long Rights relies on a store that had every grant. Checking all of many
// stores more often would keep their connections open.
const recheckInterval = time.Hour

// Rights finds the grants whose absence lets a rolling deploy lose events.
type Rights struct {
	member        Member
	stores        Stores
	announcements bool
}

// NewRights returns the check for the store of a handler, or nil unless the handler is an inbox of
// the current generated code. The check includes outbox_relay if announcements is true.
func NewRights(handler any, announcements bool) *Rights {
	m, _ := memberOf(handler)
	stores := storesOf(m)
	if stores == nil {
		return nil
	}
	return &Rights{member: m, stores: stores, announcements: announcements}
}

// Check returns the grants that any available store lacks. An error means that it could not check
// some store.
func (r *Rights) Check(ctx context.Context) (missing []MissingGrant, failed error) {
	note := func(g MissingGrant, err error) (ok bool) {
		if handlertx.IsDenied(err) && !slices.Contains(missing, g) {
			missing = append(missing, g)
		}
		if failed == nil {
			failed = unlessDenied(err)
		}
		return err == nil
	}
	for _, st := range r.stores.Available() {
		passed := st.Cached(r, func() any { return new(atomic.Int64) }).(*atomic.Int64)
		if time.Since(time.Unix(passed.Load(), 0)) < recheckInterval {
			continue
		}
		// A store that has become unavailable is reported as such elsewhere.
		_ = st.Use(ctx, func(ctx context.Context, m Member) error {
			probe := m.ProbeNotices
			if probe == nil { // see singleStore.Use
				probe = r.member.ProbeNotices
			}
			ok := note(NoticesDenied, probe(ctx))
			if reports := m.Store.Processes; reports != nil && r.announcements {
				ok = note(AnnouncementsDenied, probeAnnouncements(ctx, reports)) && ok
			}
			if ok {
				passed.Store(time.Now().Unix())
			}
			return nil
		})
	}
	return missing, failed
}

// probeAnnouncements reads the reports, and writes and deletes an empty one, which readers skip.
func probeAnnouncements(ctx context.Context, reports eventstore.ProcessStore) error {
	if _, err := reports.ListProcesses(ctx); err != nil {
		return err
	}
	id := uuid.NewSHA1(uuid.Nil, []byte("probe"))
	if err := reports.SaveProcess(ctx, eventstore.Process{ID: id, Report: "{}"}); err != nil {
		return err
	}
	return reports.SaveProcess(ctx, eventstore.Process{ID: id})
}
