package operation

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Selection selects events, dead messages or jobs.
type Selection struct {
	storage.Filter
	Consumer  string     // of dead messages
	Queue     string     // of jobs
	State     jobs.State // of jobs
	Cancelled bool       // a replay includes cancelled jobs
	Delayed   bool       // run-now includes jobs that have not failed

	MessageState inboxstore.State
}

// Messages returns the filter for dead messages.
func (s Selection) Messages() inboxstore.Filter {
	return inboxstore.Filter{Filter: s.Filter, Consumer: s.Consumer, State: s.MessageState}
}

// Jobs returns the filter for jobs. It cannot tell ready jobs from delayed ones, so pass it to
// ListJobs.
func (s Selection) Jobs() jobs.Filter {
	f := jobs.Filter{
		IDs: s.IDs, Queue: s.Queue, Type: s.Type, Version: int(s.Version), Key: s.Key,
		State: s.State, Since: s.Since, Before: s.Before, Header: s.Header,
		Error: s.Error, ErrorParts: s.ErrorParts,
	}
	switch s.State {
	case StateDelayed:
		f.State = jobs.StateReady
	case StateRetrying:
		f.State, f.Retrying = jobs.StateReady, true
	case jobs.StateDead, StateCancelled:
		cancelled := s.State == StateCancelled
		f.State, f.Cancelled = jobs.StateDead, &cancelled
	}
	return f
}

// ListJobs yields the selected jobs. f is the result of s.Jobs, with any options for paging.
func (s Selection) ListJobs(
	ctx context.Context, store *parts.Store, f jobs.Filter,
) iter.Seq2[jobs.Status, error] {
	all := jobs.OperatorOf(store).List(ctx, f)
	if s.State != StateDelayed && s.State != jobs.StateReady {
		return all
	}
	return func(yield func(jobs.Status, error) bool) {
		now, err := store.Jobs.Now(ctx)
		if err != nil {
			yield(jobs.Status{}, err)
			return
		}
		for j, err := range all {
			if err == nil && stateOf(j, now) != s.State {
				continue
			}
			if !yield(j, err) {
				return
			}
		}
	}
}

// String describes the selection for the audit log. It is "" if everything is selected.
func (s Selection) String() string {
	text := s.Messages().String()
	if s.Queue != "" {
		text += fmt.Sprintf(" queue=%q", s.Queue)
	}
	if s.State != "" {
		text += " state=" + string(s.State)
	}
	return strings.TrimLeft(text, " ")
}

// ParseType parses order.placed or order.placed@1. The version is 0 if it is absent.
func ParseType(text string) (string, int32, error) {
	if !strings.Contains(text, "@") {
		return text, 0, nil
	}
	name, version, err := eventstore.ParseTypeName(text)
	if version > math.MaxInt32 {
		err = fmt.Errorf("version %d is too large", version)
	}
	return name, int32(version), err
}

// Now returns the database's time. On a standby, on a server with an unsuitable setting, or with a
// role that may only read, it returns the local time and calls warn with the reason why a relay
// could not use the connection.
func Now(ctx context.Context, o *parts.Store, warn func(error)) (time.Time, error) {
	now, err := NowInService(ctx, o, warn)
	if MayReadDespite(o, err) {
		warn(err)
		return time.Now(), nil
	}
	return now, err
}

// MayReadDespite reports whether an error of Inspect stops only writes. While a setting of MySQL is
// unsuitable, the store itself refuses every write.
func MayReadDespite(o *parts.Store, err error) bool {
	_, isSetting := errors.AsType[eventstore.RefusedSetting](err)
	return handlertx.IsReadOnly(err) || isSetting && o.MySQL != nil
}

// NowInService is like Now, but fails on a PostgreSQL standby, which has no processes' reports.
func NowInService(ctx context.Context, o *parts.Store, warn func(error)) (time.Time, error) {
	state, err := o.Inspect(ctx, eventstore.InspectParams{})
	if err == nil || errors.Is(err, outbox.ErrUnusable) {
		return state.Now, err
	}
	if _, unread := o.ListShards(ctx, eventstore.ListShardsParams{}); unread != nil {
		return time.Time{}, err
	}
	warn(err)
	return time.Now(), nil
}

// Find returns a page of events, including their copies for independent consumers.
func Find(
	ctx context.Context, o *parts.Store, p eventstore.FindEventsParams,
) (eventstore.FindEventsResult, error) {
	filters, err := withCopies(ctx, o, p.State, p.Filter)
	if err != nil {
		return eventstore.FindEventsResult{}, err
	}
	return findAny(ctx, o, p, filters)
}

// FindPage is Find without the copies. A page has two lower bounds, its cursor and its filter's
// Since, but a database may seek to only one of them and scan from there. FindPage sets both to the
// later one.
func FindPage(
	ctx context.Context, o *parts.Store, p eventstore.FindEventsParams,
) (eventstore.FindEventsResult, error) {
	// These two states are always ordered by time.
	if p.State == eventstore.StateDead || p.State == eventstore.StateDelayed {
		if p.After.At.Before(p.Filter.Since) {
			p.After = eventstore.PageEnd{At: p.Filter.Since, Seq: math.MinInt64}
		}
		p.Filter.Since = p.After.At
	}
	return o.FindEvents(ctx, p)
}

// EachPage calls f with each page of events, until f returns false or there are no more.
func EachPage(
	ctx context.Context, o *parts.Store, p eventstore.FindEventsParams,
	f func([]eventstore.EventStatus) (bool, error),
) error {
	filters, err := withCopies(ctx, o, p.State, p.Filter)
	if err != nil {
		return err
	}
	for {
		events, hasMore, err := findWithinBytes(ctx, o, p, filters)
		if err != nil || len(events) == 0 {
			return err
		}
		if more, err := f(events); err != nil || !more || !hasMore {
			return err
		}
		p.After = eventstore.FindEventsResult{Events: events}.End(p.After)
	}
}

// findWithinBytes is findAny, but returns a shorter page if its payloads are large. It reports
// whether more events may follow.
func findWithinBytes(
	ctx context.Context, o *parts.Store, p eventstore.FindEventsParams, filters []storage.Filter,
) ([]eventstore.EventStatus, bool, error) {
	if !p.Payloads {
		page, err := findAny(ctx, o, p, filters)
		return page.Events, len(page.Events) == p.Limit, err
	}

	read := func(limit, maxPayload int) ([]eventstore.EventStatus, error) {
		p.Limit, p.MaxPayload = limit, maxPayload
		page, err := findAny(ctx, o, p, filters)
		return page.Events, err
	}
	return sizing.Page(ctx, p.Limit, read,
		func(e eventstore.EventStatus) (int, int) { return len(e.Payload), e.Omitted })
}

// EachEvent visits the events that are in a state and match a filter, without their payloads.
func EachEvent(
	ctx context.Context, o *parts.Store, state eventstore.State, f storage.Filter,
	visit func(*eventstore.EventStatus),
) error {
	p := eventstore.FindEventsParams{State: state, Filter: f, Limit: BatchSize}
	return EachPage(ctx, o, p, func(events []eventstore.EventStatus) (bool, error) {
		for i := range events {
			visit(&events[i])
		}
		return true, nil
	})
}

// Cursor returns the end of a page as text.
func Cursor(p eventstore.PageEnd) string {
	return p.At.UTC().Format(time.RFC3339Nano) + "," + strconv.FormatInt(p.Seq, 10)
}

// ParseCursor is the inverse of Cursor. The empty string is the start of the first page.
func ParseCursor(text string) (p eventstore.PageEnd, err error) {
	if text == "" {
		return p, nil
	}
	at, seq, _ := strings.Cut(text, ",")
	if p.At, err = time.Parse(time.RFC3339Nano, at); err == nil {
		p.Seq, err = strconv.ParseInt(seq, 10, 64)
	}
	return p, err
}

// ParseAge reads a duration, whose unit may also be d, as the settings of brokers do.
func ParseAge(text string) (time.Duration, error) { return broker.ParseAge(text) }
