package outbox

import (
	"cmp"
	"context"
	"slices"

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
	doubt, err := g.gate(ctx).Admit(ctx, topic, g.check)
	switch {
	case doubt.Err == nil:
		return Unreachable(err)
	case g.isSweeper && doubt.IsUnread:
		return Unreachable(doubt.Err)
	case g.isSweeper:
		return nil
	}

	heldError, err := g.holds.find(ctx, topic)
	switch {
	case heldError != "":
		return Unreachable(g.gate(ctx).Restore(topic, heldError))
	case doubt.IsUnread:
		return Unreachable(err) // the store has the only answer that there may be
	}
	return nil
}

// restoreHolds is called before the errors of items are replaced, which would lose their holds.
func (g *topicGuard) restoreHolds(ctx context.Context, items []*eventstore.Item) error {
	for _, i := range items {
		if g.check == nil || !i.HasFailed {
			continue
		}
		topic := eventOf(i).Topic
		heldError, err := g.holds.find(ctx, topic)
		if err != nil {
			return err
		}
		if heldError != "" {
			_ = g.gate(ctx).Restore(topic, heldError) // the next call of admit reports the hold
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
