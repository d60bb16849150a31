package outbox

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/durability"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
)

// DurabilityChecker is implemented by publishers that can read their broker's settings. The relay
// checks a topic before it first publishes to it, after an outage, and every 30 s while it
// publishes. While a topic has a risk, its events stay in the outbox as they do in an outage.
//
// A Publisher that wraps another must forward the method, or the relay cannot hold a topic.
type DurabilityChecker interface {
	// CheckDurability describes each setting with which a restart or ordinary running of the
	// broker would lose the topic's events, together with its remedy. A setting that may not be
	// read is no risk, and nor is a missing topic. An error means that the settings could not be
	// read this time. A held topic then stays held, and any other topic is published to.
	CheckDurability(ctx context.Context, topic string) (risks []string, err error)
}

// topicGuard applies a durability.Gate to one relay's publisher.
type topicGuard struct {
	check durability.Check // nil unless the publisher is a DurabilityChecker
	own   durability.Gate  // for a relay outside a service
	holds storedHolds
	// isSweeper is set if Debezium publishes the events. They then store no error, so a hold cannot
	// be restored. A sweeper waits for a topic's first answer instead, which delays no event.
	isSweeper bool
}

func newTopicGuard(store *eventstore.Core, publisher Publisher, config Config) *topicGuard {
	checker, ok := publisher.(DurabilityChecker)
	if !ok {
		return new(topicGuard)
	}
	check := func(ctx context.Context, topic string) ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, config.PublishTimeout)
		defer cancel()
		return checker.CheckDurability(ctx, topic)
	}
	_, isSweeper := publisher.(Watcher)
	return &topicGuard{check: check, holds: storedHolds{store: store}, isSweeper: isSweeper}
}

func (g *topicGuard) gate(ctx context.Context) *durability.Gate {
	return cmp.Or(env.From(ctx).Durability, &g.own)
}

// admit returns an error that wraps ErrUnreachable if a topic's events must stay in the outbox.
func (g *topicGuard) admit(ctx context.Context, topic string) error {
	if g.check == nil {
		return nil
	}
	err := g.admitOrRestore(ctx, topic)

	// A relay that stops replaces its waiting events' errors, which may be a hold's only record.
	if err != nil && !isHold(err) && ctx.Err() != nil && !g.isSweeper {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSearchTimeout)
		defer cancel()
		held, _ := g.restore(last, topic)
		err = cmp.Or(held, err)
	}
	return Unreachable(err)
}

// lastSearchTimeout limits how long the search for a hold delays a shutdown.
const lastSearchTimeout = time.Second

// admitOrRestore asks the gate, and also the store if the gate has no recent answer.
func (g *topicGuard) admitOrRestore(ctx context.Context, topic string) error {
	doubt, err := g.gate(ctx).Admit(ctx, topic, g.check)
	switch {
	case doubt.Err == nil:
		return err
	case g.isSweeper && doubt.IsUnread:
		return doubt.Err
	case g.isSweeper:
		return nil
	}

	held, err := g.restore(ctx, topic)
	if err != nil && doubt.IsUnread { // the store has the only answer that there may be
		return err
	}
	return held
}

// restore holds a topic if the store has a held event of it, and then returns the hold's error.
func (g *topicGuard) restore(ctx context.Context, topic string) (held, failure error) {
	heldError, err := g.holds.find(ctx, topic)
	if heldError == "" {
		return nil, err
	}
	return g.gate(ctx).Restore(topic, heldError), nil
}

// restoreHolds is called before the errors of items are replaced, which would lose their holds.
func (g *topicGuard) restoreHolds(ctx context.Context, items []*eventstore.Item) error {
	for _, i := range items {
		if g.check == nil || !i.HasFailed {
			continue
		}
		if _, err := g.restore(ctx, eventOf(i).Topic); err != nil {
			return err
		}
	}
	return nil
}

// noteOutcomes has a topic checked again if the broker did not answer a publish.
func (g *topicGuard) noteOutcomes(ctx context.Context, topic string, outcomes []ledger.Outcome) {
	isOutage := func(o ledger.Outcome) bool {
		return o.Result == ledger.Unreachable || o.Result == ledger.Silent
	}
	if g.check != nil && slices.ContainsFunc(outcomes, isOutage) {
		g.gate(ctx).Expire(topic)
		g.holds.postponeSearch(topic)
	}
}
