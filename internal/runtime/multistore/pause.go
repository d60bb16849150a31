package multistore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const (
	// pauseSample is the number of stores that one check reads again. The commands pause a consumer
	// in all stores, so a few reveal a change.
	pauseSample = 4
	// pauseLifetime is how long a reading of a store admits or refuses work.
	pauseLifetime = time.Second
	// pauseTimeout limits one reading.
	pauseTimeout = 2 * time.Second
)

// Pause follows the pause of one consumer, which is paused while any store records that. A store
// that becomes unreachable still counts, until it leaves the list or another shows a resumption.
//
// The poller reports only whether a store records a pause for some consumer. Such a store is
// flagged, and only flagged stores are read.
type Pause struct {
	set      *Set
	consumer string

	mu       sync.Mutex
	holders  map[string]bool // the stores that record the pause, by name
	readings map[*Store]reading
	refused  map[*Store]bool // since the last check
}

type reading struct {
	at     time.Time
	paused bool
	err    error
}

// Pause returns the pause of a consumer that every store handles.
func (s *Set) Pause(consumer string) *Pause {
	return &Pause{
		set: s, consumer: consumer, holders: map[string]bool{},
		readings: map[*Store]reading{}, refused: map[*Store]bool{},
	}
}

// KeepPause, GuardPause and Ignores let package pausing pause a consumer that has no broker.
func (r *Router) KeepPause(ctx context.Context) (bool, error) { return r.pause.KeepPause(ctx) }

// GuardPause calls Pause.Guard.
func (r *Router) GuardPause(ctx context.Context) context.Context { return r.pause.Guard(ctx) }

// Ignores is like inbox.Inbox.Ignores. It asks the message's store if that is available, because
// another release may have left its notices only there.
func (r *Router) Ignores(ctx context.Context, m *outbox.Message) bool {
	st, name, err := r.find(ctx, m)
	if err != nil {
		return name == "" && r.ignores(ctx, m)
	}
	inStore, done, err := st.Use(ctx)
	if err != nil {
		return r.ignores(ctx, m)
	}
	defer done()
	return r.inboxOf(st).Ignores(inStore, m) && presence.Admit(inStore) == nil
}

// Guard returns the context for the consumer's subscriber. In it, Store.Use refuses a store that
// records the pause, such as one that has become ready since the last check.
func (p *Pause) Guard(ctx context.Context) context.Context {
	e := env.From(ctx)
	e.Pause = p
	return env.With(ctx, e)
}

// Refusal implements env.Pause.
func (p *Pause) Refusal(ctx context.Context) error {
	st := storeOf(ctx)
	if flagged, _ := st.pauseFlag(); !flagged {
		return nil
	}
	p.mu.Lock()
	r := p.readings[st]
	p.mu.Unlock()
	if time.Since(r.at) > pauseLifetime {
		r = p.read(ctx, st)
	}
	if !r.paused && r.err == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refused[st] = true; r.paused {
		return fmt.Errorf("the store %s has paused the consumer", st.Name)
	}
	return fmt.Errorf("the store %s may have paused the consumer: %v", st.Name, r.err)
}

// KeepPause is like inbox.Inbox.KeepPause. Repeated calls renew the pause in every store.
func (p *Pause) KeepPause(ctx context.Context) (bool, error) {
	if !p.set.Usable() {
		return false, ErrNoneReady
	}
	p.set.awaitFirstLooks(ctx)
	for _, st := range p.sample() {
		p.read(ctx, st)
	}
	var failed error
	for _, st := range p.unread() {
		if p.held() || ctx.Err() != nil {
			break
		}
		failed = errors.Join(failed, p.read(ctx, st).err)
	}
	if p.held() {
		return true, nil
	}
	return false, errors.Join(failed, ctx.Err())
}

// awaitFirstLooks waits until each store has answered the poller or failed, but only during the
// first seconds of the set.
func (s *Set) awaitFirstLooks(ctx context.Context) {
	unseen := func(st *Store) bool {
		st.mu.Lock()
		defer st.mu.Unlock()
		return st.state == Starting && !st.answers
	}
	for time.Since(s.started) < startTimeout && slices.ContainsFunc(s.All(), unseen) &&
		waits.Sleep(ctx, 10*time.Millisecond) {
	}
}

// pauseFlag returns the poller's last finding, and whether its last look succeeded.
func (st *Store) pauseFlag() (flagged, current bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.paused, st.answers
}

// sample applies the list and the poller's findings. It returns the flagged stores to read: one
// holder, and those with the oldest readings.
func (p *Pause) sample() (sample []*Store) {
	all := p.set.All()
	p.mu.Lock()
	defer p.mu.Unlock()
	for st := range p.refused { // its roles did not start
		waits.Signal(st.wake)
	}
	clear(p.refused)
	listed := map[string]*Store{}
	var others []*Store
	for _, st := range all {
		listed[st.Name] = st
		switch flagged, current := st.pauseFlag(); {
		case !current:
			delete(p.readings, st)
		case !flagged:
			p.note(st, false)
			delete(p.readings, st)
		case sample == nil && p.holders[st.Name]:
			sample = append(sample, st)
		default:
			others = append(others, st)
		}
	}
	maps.DeleteFunc(p.holders, func(name string, _ bool) bool { return listed[name] == nil })
	maps.DeleteFunc(p.readings, func(st *Store, _ reading) bool { return listed[st.Name] != st })
	slices.SortStableFunc(others,
		func(a, b *Store) int { return p.readings[a].at.Compare(p.readings[b].at) })
	return append(sample, others[:min(len(others), pauseSample)]...)
}

// unread returns the flagged stores that have no reading.
func (p *Pause) unread() []*Store {
	all := slices.Clone(p.set.All())
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(all, func(st *Store) bool {
		flagged, current := st.pauseFlag()
		return !flagged || !current || !p.readings[st].at.IsZero()
	})
}

func (p *Pause) held() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.holders) > 0
}

// read reads a flagged store, which need not be ready yet.
func (p *Pause) read(ctx context.Context, st *Store) (r reading) {
	st.mu.Lock()
	if st.closing {
		st.mu.Unlock()
		return reading{err: fmt.Errorf("the store %s is closing", st.Name)}
	}
	st.users.Add(1)
	st.mu.Unlock()
	defer st.users.Done()
	e := env.From(ctx)
	e.Shared = st.resources
	limited, cancel := context.WithTimeout(env.With(ctx, e), pauseTimeout)
	defer cancel()
	inbox := st.Handle.Handlers.Consumer(p.consumer).Inbox.(Consumer) // see Config.Check
	r.paused, r.err = inbox.KeepPause(limited)
	r.at = time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.err == nil {
		p.note(st, r.paused)
	}
	if ctx.Err() == nil {
		p.readings[st] = r
	}
	return r
}

// note records whether a store holds the pause. After a resumption in one store, the other holders
// count only once they have been read again. The caller holds mu.
func (p *Pause) note(st *Store, paused bool) {
	if paused {
		p.holders[st.Name] = true
	} else if p.holders[st.Name] {
		maps.DeleteFunc(p.readings, func(st *Store, _ reading) bool { return p.holders[st.Name] })
		clear(p.holders)
	}
}
