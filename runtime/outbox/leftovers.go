package outbox

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// leftovers remembers which consumers have copies in the outbox, for a relay that writes none
// itself. Only a shard's owner writes copies, so a shard without any needs no second look until it
// changes owner.
type leftovers struct {
	mu        sync.Mutex
	consumers map[eventstore.Ownership][]string
	counted   time.Time
}

const (
	recountInterval = time.Minute     // while there are copies
	recountTimeout  = 5 * time.Minute // a count reads the whole backlog
	copiesPage      = 256             // of other tenants and topics, which a search passes
)

// CheckOvertaking implements relayed.Event.
func (p publication) CheckOvertaking(ctx context.Context) error {
	store := p.store
	if store.Copier == nil || p.item.OrderingKey() == "" {
		return nil
	}
	consumers, err := p.consumersWithCopies(store)
	if err != nil || len(consumers) == 0 {
		return Unreachable(err)
	}
	for _, consumer := range consumers {
		switch topic, err := p.findEarlierCopy(ctx, consumer); {
		case err != nil:
			return Unreachable(err)
		case topic != "":
			err = fmt.Errorf("outbox: waiting for earlier events of %s", topic)
			return RetryAfter(Held(err), p.config.MinRetryDelay)
		}
	}
	return nil
}

// findEarlierCopy returns the topic of a consumer's copy that the event must follow, or "".
func (p publication) findEarlierCopy(ctx context.Context, consumer string) (string, error) {
	key := p.item.Order()
	key.Topic = relayed.CopyTopic(key.Topic, consumer)
	key.Text = relayed.CopyKey(key.Text, consumer)
	follows := func(i eventstore.Item) bool { return i.Order().IsOrderedWith(key) }

	read := eventstore.KeyRead{Shard: p.item.Shard, Key: key.Text, To: math.MaxInt64, Limit: 1}
	for {
		r, err := p.store.ReadKeys(ctx, eventstore.ReadKeysParams{Keys: []eventstore.KeyRead{read}})
		if slices.ContainsFunc(r.Items, follows) {
			return key.Topic, nil
		}
		if err != nil || len(r.Items) < read.Limit {
			return "", err
		}
		read.From, read.Limit = r.Items[len(r.Items)-1].Seq+1, copiesPage
	}
}

// consumersWithCopies returns the consumers that may have copies in the event's shard.
func (p publication) consumersWithCopies(store eventstore.Operator) ([]string, error) {
	l := &p.leftovers
	l.mu.Lock()
	defer l.mu.Unlock()
	consumers, known := l.consumers[p.owned]
	if known && (consumers == nil || time.Since(l.counted) < recountInterval) {
		return consumers, nil
	}
	owned := append(p.ledger.Owned(), p.owned)
	ctx, cancel := context.WithTimeout(p.session, recountTimeout)
	defer cancel()
	byShard, err := findCopies(ctx, store)
	if err != nil {
		return nil, err
	}
	l.consumers, l.counted = map[eventstore.Ownership][]string{}, time.Now()
	for _, o := range owned {
		l.consumers[o] = byShard[o.Shard]
	}
	return l.consumers[p.owned], nil
}

// findCopies returns the consumers with pending or blocking copies, by shard. It looks for blocking
// ones twice, because a copy can change state between two counts.
func findCopies(ctx context.Context, store eventstore.Operator) (map[int32][]string, error) {
	found := map[int32][]string{}
	for _, s := range []eventstore.State{eventstore.StateDead, eventstore.StatePending,
		eventstore.StateDead} {
		r, err := store.CountEvents(ctx, eventstore.CountEventsParams{State: s})
		if err != nil {
			return nil, err
		}
		for _, c := range r.Counts {
			consumer, isCopy := relayed.CopyConsumer(c.Topic)
			if isCopy && (s == eventstore.StatePending || c.Holding > 0) &&
				!slices.Contains(found[c.Shard], consumer) {
				found[c.Shard] = append(found[c.Shard], consumer)
			}
		}
	}
	return found, nil
}
