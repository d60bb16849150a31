package offline

import (
	"context"
	"errors"
	"sync"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// Pauses returns the pauses that the stores record. It gives up after half of OpenTimeout, so that
// other stores delay the report on one only briefly.
func (f *Stores) Pauses(ctx context.Context, all []stores.Location) survey.Pauses {
	ctx, cancel := context.WithTimeout(ctx, f.OpenTimeout/2)
	defer cancel()
	byURL := map[string][]stores.Location{}
	for _, l := range all {
		key := l.URL
		if l.Schema == "" {
			key = l.Name
		}
		byURL[key] = append(byURL[key], l)
	}
	s := &pauseSearch{Stores: f, found: survey.Pauses{Consumers: map[string]bool{}}}
	var running sync.WaitGroup
	slots := make(chan struct{}, f.parallel())
	for _, group := range byURL {
		slots <- struct{}{}
		running.Go(func() { s.search(ctx, group); <-slots })
	}
	running.Wait()
	return s.found
}

type pauseSearch struct {
	*Stores

	mu    sync.Mutex
	found survey.Pauses
}

// search reads the stores of one database, which share a connection unless they record a pause.
func (s *pauseSearch) search(ctx context.Context, group []stores.Location) {
	finder := multistore.NewPauseFinder(s.budget)
	defer finder.Close()
	var err error
	for _, l := range group {
		var paused []string
		if !errors.Is(err, connbudget.ErrDisconnected) {
			paused, err = s.read(ctx, finder, l)
		}
		s.mu.Lock()
		for _, consumer := range paused {
			s.found.Consumers[consumer] = true
		}
		if err != nil && !errors.Is(err, outbox.ErrUnusable) && !IsSuspended(err) {
			s.found.Unread++
		}
		s.mu.Unlock()
	}
}

func (s *pauseSearch) read(
	ctx context.Context, finder *multistore.PauseFinder, l stores.Location,
) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	h, err := multistore.Open(ctx, s.config, s.budget, l)
	if err != nil {
		return nil, err
	}
	st := &Store{Handle: h}
	defer st.Close()
	if flagged, err := finder.HasPause(ctx, h); !flagged {
		return nil, err
	}
	return survey.NewReader(st.Store, nil).PausedConsumers(ctx)
}
