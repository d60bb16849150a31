package presence

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const (
	viewAge = time.Second // for which a replica relies on its last read

	// Foreign stands for the messages of other producers, whose type only a format can tell.
	Foreign = "*"
)

// ErrIncomplete reports that the event must be left to another replica.
var ErrIncomplete = errors.New("another release has a consumer that this process lacks")

// Member describes an inbox.
type Member struct {
	Name   string
	Events []string     // sorted
	Store  *parts.Store // nil if Stores is set
	Stores Stores
	// Poll asks the processes that use an idle store to renew an announcement of the given age. It
	// reports whether they may still do so.
	Poll func(ctx context.Context, id storage.ID, age time.Duration) (bool, error)
	// ProbeNotices returns the error that the inbox would get from leaving a notice.
	ProbeNotices func(context.Context) error
	// Slots divides the store's pool. It is nil if the store has none.
	Slots *handlertx.Slots
}

// memberOf describes a handler that is or embeds an inbox.
func memberOf(handler any) (_ Member, ok bool) {
	inbox, ok := handler.(interface{ Member() any })
	if !ok {
		return Member{}, false
	}
	return inbox.Member().(Member), true
}

// PoolOf returns the slots of the pool behind a handler, or nil if they are unknown.
func PoolOf(handler any) *handlertx.Slots {
	m, _ := memberOf(handler)
	return m.Slots
}

// Stores is the Member.Stores of a service with several stores.
type Stores interface {
	// Current returns the store to whose work ctx belongs, or nil.
	Current(ctx context.Context) Store
	// Home returns a store that is ready.
	Home() (Store, error)
	// Available returns the stores that take work, or are about to.
	Available() []Store
	// Visit calls f for each store when it becomes ready, every few minutes, and after each poll.
	// It returns when ctx ends.
	Visit(ctx context.Context, f func(context.Context, Store) error)
	// Revisit asks for a visit to every store now.
	Revisit()
}

// Store is a database in which replicas meet.
type Store interface {
	// Use calls f with an inbox of the store.
	Use(ctx context.Context, f func(context.Context, Member) error) error
	// Cached returns the store's value for a key, which build creates on first use.
	Cached(key any, build func() any) any
}

// Roster is one replica's list of consumers. A nil Roster accepts every event.
type Roster struct {
	own     announcement
	row     eventstore.Process
	stores  Stores
	ready   func() // see DelayReadiness
	log     *slog.Logger
	warning grantWarning

	mu       sync.Mutex
	read     time.Time              // when any store was last read
	releases map[storage.ID]release // the latest of each release with other consumers
}

// NewRoster returns nil unless all handlers are inboxes, and the first one's store keeps reports.
//
// The name is that of the receiver, and may be empty. Replicas with different names disregard each
// other. A replica without a name is compared with all, since it may precede the naming.
func NewRoster[H any](name string, handlers []H) *Roster {
	r := &Roster{
		own:      announcement{Events: map[string][]string{}, Receiver: name},
		releases: map[storage.ID]release{}, ready: func() {}, log: slog.Default(),
	}
	for i, h := range handlers {
		m, ok := memberOf(h)
		if !ok {
			return nil
		}
		r.own.Events[m.Name] = m.Events
		if i == 0 {
			r.stores = storesOf(m)
		}
	}
	if r.stores == nil {
		return nil
	}
	text, _ := json.Marshal(r.own) // cannot fail on these values
	r.row = eventstore.Process{ID: uuid.NewSHA1(uuid.Nil, text), Report: string(text)}
	return r
}

// LogTo sets the logger. Call it before the roster is used.
func (r *Roster) LogTo(log *slog.Logger) {
	if r != nil {
		r.log = log
	}
}

// warnIfDenied logs a missing grant, at most once in warnInterval. It returns err unless the store
// can never keep announcements, in which case the replica works unprotected.
func (r *Roster) warnIfDenied(ctx context.Context, err error) error {
	if handlertx.IsDenied(err) {
		r.warning.log(ctx, r.log, AnnouncementsDenied)
	}
	return unlessDenied(err)
}

// Run renews the announcements until ctx ends. They then last for their lease, which covers a
// restart.
func (r *Roster) Run(ctx context.Context) {
	if r == nil {
		return
	}
	var visits sync.WaitGroup
	defer visits.Wait()
	visits.Go(func() { r.awaitAnnouncements(ctx); r.ready() })
	visits.Go(func() {
		r.stores.Visit(ctx, func(ctx context.Context, st Store) error {
			return r.viewOf(st).update(ctx)
		})
	})
	for ctx.Err() == nil {
		began := time.Now()
		var updates sync.WaitGroup
		for v := range r.watched() {
			updates.Go(func() { _ = v.update(ctx) }) // the next event reports a lasting failure
		}
		updates.Wait()
		if r.review(began) {
			r.stores.Revisit() // or each idle store's next event would wait for its own poll
		}
		waits.Sleep(ctx, interval)
	}
}

// watched returns the home's view, and those in which other releases were last seen.
func (r *Roster) watched() map[*view]bool {
	views := map[*view]bool{}
	if home, err := r.stores.Home(); err == nil {
		views[r.viewOf(home)] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.releases {
		views[s.view] = true
	}
	return views
}

// review follows a round of updates. It forgets old releases, and reports whether one that holds
// back events has just missed its lease.
func (r *Roster) review(round time.Time) (lapsed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A release cannot renew its announcement in an outage. A single store has no polls to make up
	// for that, so the lease starts again afterwards.
	_, alone := r.stores.(*singleStore)
	outage := alone && round.Sub(r.read) > viewAge
	for id, s := range r.releases {
		if outage && r.read.Sub(s.renewed) < lease {
			s.renewed = time.Now()
		}
		if !s.lapsed && time.Since(s.renewed) >= lease {
			s.lapsed, lapsed = true, lapsed || len(s.further) > 0
		}
		r.releases[id] = s
		if time.Since(s.renewed) > env.SignTimeout {
			delete(r.releases, id)
		}
	}
	return lapsed
}

// note records a read of a store that began at the given time.
func (r *Roster) note(read time.Time, found map[storage.ID]release) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if read.After(r.read) {
		r.read = read
	}
	for id, s := range found {
		// The times of one renewal differ slightly between reads.
		if s.renewed.Sub(r.releases[id].renewed) > viewAge {
			r.releases[id] = s
		}
	}
}

// Check returns nil if this replica may deliver and acknowledge m. Otherwise its error wraps
// ErrIncomplete, or comes from the database. If ctx belongs to none of several stores, Check reads
// no database; use Guard as well.
func (r *Roster) Check(ctx context.Context, m *outbox.Message) error {
	if r == nil {
		return nil
	}
	if st := r.stores.Current(ctx); st != nil {
		if err := r.viewOf(st).check(ctx, m); err != nil {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.releases {
		if err := s.refuse(m); err != nil && time.Since(s.renewed) < lease {
			return err
		}
	}
	return nil
}

// Guard returns a context in which Admit checks m.
func (r *Roster) Guard(ctx context.Context, m *outbox.Message) context.Context {
	if r == nil {
		return ctx
	}
	info := delivery.From(ctx)
	info.Guard = func(ctx context.Context) error { return r.Check(ctx, m) }
	return delivery.With(ctx, info)
}

// Admit repeats Check once a message's store has been chosen. It returns nil without a Guard.
func Admit(ctx context.Context) error {
	if check := delivery.From(ctx).Guard; check != nil {
		return check(ctx)
	}
	return nil
}

func (r *Roster) viewOf(st Store) *view {
	return st.Cached(r, func() any { return newView(r, st) }).(*view)
}

func storesOf(m Member) Stores {
	switch {
	case m.Stores != nil:
		return m.Stores
	case m.Store != nil && m.Store.Processes != nil:
		return &singleStore{member: m}
	}
	return nil
}

// singleStore is the only store of a service. It has one Roster, and so one cached value.
type singleStore struct {
	member Member
	once   sync.Once
	value  any
}

func (s *singleStore) Current(context.Context) Store { return s }
func (s *singleStore) Home() (Store, error)          { return s, nil }
func (s *singleStore) Available() []Store            { return []Store{s} }

func (s *singleStore) Visit(context.Context, func(context.Context, Store) error) {}
func (s *singleStore) Revisit()                                                  {}

func (s *singleStore) Use(ctx context.Context, f func(context.Context, Member) error) error {
	return f(ctx, Member{Store: s.member.Store}) // it is never idle, so it needs no polls
}

func (s *singleStore) Cached(_ any, build func() any) any {
	s.once.Do(func() { s.value = build() })
	return s.value
}
