package outbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/durability"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// isHold reports whether err says that a topic's broker would lose its events.
func isHold(err error) bool { return errors.Is(err, durability.ErrHeld) }

// storedHolds finds the topics that another relay has held, or this one before a restart. Each
// probe of a held topic stores the hold as its event's error, and that event stays pending until
// the topic is released. One such event, in any shard, stands for the whole topic.
type storedHolds struct {
	store *eventstore.Core

	searching sync.Mutex // so that concurrent publishes share a search
	results   sync.Map   // by topic, the last holdSearch
}

type holdSearch struct {
	heldError string // "" if the topic has no held event
	at        time.Time
}

// find returns the error of a held event of the topic, or "" if there is none. The search can read
// the whole backlog, so its result lasts as long as the answer of a check.
func (h *storedHolds) find(ctx context.Context, topic string) (heldError string, _ error) {
	if last := h.last(topic); time.Since(last.at) < durability.SafeFor {
		return last.heldError, nil
	}
	h.searching.Lock()
	defer h.searching.Unlock()
	if last := h.last(topic); time.Since(last.at) < durability.SafeFor {
		return last.heldError, nil
	}

	heldError, err := h.search(ctx, topic)
	if err != nil {
		return "", fmt.Errorf("outbox: look for held events: %w", err)
	}
	h.results.Store(topic, holdSearch{heldError, time.Now()})
	return heldError, nil
}

func (h *storedHolds) last(topic string) holdSearch {
	stored, _ := h.results.Load(topic)
	last, _ := stored.(holdSearch)
	return last
}

// postponeSearch is called during an outage, in which the backlog grows and every check fails.
func (h *storedHolds) postponeSearch(topic string) {
	h.results.Store(topic, holdSearch{at: time.Now()})
}

func (h *storedHolds) search(ctx context.Context, topic string) (heldError string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recountTimeout)
	defer cancel()

	// The store can filter only by the text, which a consumer's error could quote.
	p := eventstore.FindEventsParams{State: eventstore.StatePending, Limit: 100}
	p.Filter.Topic, p.Filter.Error = topic, durability.ErrHeld.Error()
	for {
		page, err := h.store.FindEvents(ctx, p)
		for _, e := range page.Events {
			if e.ErrorClass == eventstore.ErrorNotDurable {
				return scrub.Unmarked(e.Error), nil
			}
		}
		if err != nil || len(page.Events) < p.Limit {
			return "", err
		}
		p.After = page.End(p.After)
	}
}
