package roster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/internal/shared"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// keep is how long an announcement stays in a store without a renewal.
const keep = time.Hour

// report is stored among the process reports, once for each distinct set of consumers.
type report struct {
	Events   map[string][]string `json:"roster"`            // by consumer
	Receiver string              `json:"receiver,omitzero"` // see NewNamed
}

// sighting is the announcement of a release with other consumers.
type sighting struct {
	further map[string][]string // the events of the consumers that this replica lacks
	behind  bool                // it lacks one of this replica's consumers
	renewed time.Time
	polled  bool // it may still answer a poll
	greeted bool // it has been polled since this replica found it
	lapsed  bool // see Roster.review
	board   *board
}

// refuse returns an error if one of the further consumers wants m.
func (s sighting) refuse(m *outbox.Message) error {
	foreign := m.Attributes != nil || m.Type == ""
	for name, events := range s.further {
		wants := slices.Contains(events, m.Type) || foreign && slices.Contains(events, Foreign)
		if m.OnlyFor == name || m.OnlyFor == "" && wants {
			return fmt.Errorf("%w: %s", ErrIncomplete, name)
		}
	}
	return nil
}

// board is a replica's view of the announcements in one store.
type board struct {
	roster *Roster
	store  Store
	joined atomic.Bool // a refresh has succeeded

	turn            chan struct{} // a lock on the following fields
	announced, read time.Time
	known           time.Time // when all other replicas will have read the announcement
	// releases outlives the announcements themselves, which a database crash deletes.
	releases map[storage.ID]sighting
}

func newBoard(r *Roster, st Store) *board {
	return &board{
		roster: r, store: st, turn: make(chan struct{}, 1), releases: map[storage.ID]sighting{},
	}
}

func (b *board) locked(ctx context.Context, f func(context.Context) error) error {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
		return f(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *board) update(ctx context.Context) error { return b.locked(ctx, b.refresh) }

// check brings the view up to date, and refuses m while a release that wants it is being polled.
func (b *board) check(ctx context.Context, m *outbox.Message) error {
	return b.locked(ctx, func(ctx context.Context) error {
		err := b.refresh(ctx)
		if wait := time.Until(b.known); err == nil && wait > 0 && b.isAhead() {
			// Until then another replica could acknowledge the successor of this event.
			if err = sleep(ctx, wait); err == nil {
				err = b.refresh(ctx)
			}
		}
		if err != nil {
			return err
		}
		for _, s := range b.releases {
			if err := s.refuse(m); err != nil && s.polled {
				return err
			}
		}
		return nil
	})
}

// isAhead reports whether a replica that is working in the store lacks one of these consumers.
func (b *board) isAhead() bool {
	for _, s := range b.releases {
		if s.behind && time.Since(s.renewed) < lease {
			return true
		}
	}
	return false
}

// refresh announces and reads, if either is due. Because it does so in that order, at least one of
// two starting replicas sees the other. A role without the rights to do so goes unprotected.
func (b *board) refresh(ctx context.Context) error {
	if time.Since(b.read) < viewAge {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	err := b.store.Use(ctx, func(ctx context.Context, m Member) error {
		reports, ok := m.Store.(storage.ProcessStore)
		if !ok {
			return nil
		}
		if err := b.announce(ctx, reports); err != nil {
			return err
		}
		began := time.Now()
		if err := b.list(ctx, reports, began); err != nil {
			return err
		}
		b.roster.note(began, b.releases)
		if err := b.poll(ctx, m); err != nil {
			return err
		}
		b.read = began
		return nil
	})
	if err != nil {
		return fmt.Errorf("look for other releases: %w", err)
	}
	b.joined.Store(true)
	return nil
}

func (b *board) announce(ctx context.Context, reports storage.ProcessStore) error {
	since := time.Since(b.announced)
	if since < interval {
		return nil
	}
	if err := b.roster.warnIfDenied(ctx, reports.SaveProcess(ctx, b.roster.row)); err != nil {
		return err
	}
	if b.announced = time.Now(); since > lease/2 {
		b.known = b.announced.Add(viewAge)
	}
	return nil
}

func (b *board) list(ctx context.Context, reports storage.ProcessStore, began time.Time) error {
	rows, err := reports.ListProcesses(ctx)
	for _, row := range rows {
		var other report
		if json.Unmarshal([]byte(row.Report), &other) != nil || other.Events == nil {
			continue
		}
		age := row.Age.Abs() // the clock may have been set back
		if age > keep {
			_ = reports.SaveProcess(ctx, storage.Process{ID: row.ID}) // the next read tries again
		} else if s, differs := b.compare(other); differs {
			s.renewed, s.greeted = began.Add(-age), b.releases[row.ID].greeted
			b.releases[row.ID] = s
		}
	}
	maps.DeleteFunc(b.releases,
		func(_ storage.ID, s sighting) bool { return time.Since(s.renewed) >= shared.Patience })
	return b.roster.warnIfDenied(ctx, err)
}

// compare returns the differences from another list of consumers. Lists with different names, or
// without a common consumer, belong to different receivers.
func (b *board) compare(other report) (_ sighting, differs bool) {
	if name := b.roster.own.Receiver; name != "" && other.Receiver != "" && name != other.Receiver {
		return sighting{}, false
	}
	own, s := b.roster.own.Events, sighting{further: maps.Clone(other.Events), board: b}
	for name := range own {
		delete(s.further, name)
	}
	common := len(other.Events) - len(s.further)
	s.behind = common < len(own)
	return s, common > 0 && (s.behind || len(s.further) > 0)
}

// poll has other releases visit the store, which they may consider idle. They then read this
// replica's announcement, and renew their own before its lease ends.
func (b *board) poll(ctx context.Context, m Member) error {
	for id, s := range b.releases {
		age, pending := time.Since(s.renewed), false
		if m.Poll != nil && (age > lease/2 || s.behind && !s.greeted) {
			var err error
			if pending, err = m.Poll(ctx, id, age); unlessDenied(err) != nil {
				return err
			}
		}
		s.polled, s.greeted = pending, true
		b.releases[id] = s
	}
	return nil
}

func unlessDenied(err error) error {
	if handlertx.IsDenied(err) || errors.Is(err, storage.ErrUnsupported) {
		return nil
	}
	return err
}
