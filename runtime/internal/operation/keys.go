package operation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Parking or discarding a message lets its key continue. The key must not continue while a handler
// can still commit that message, or while the command has yet to change others. A command therefore
// reserves the keys. It also changes each key's messages from the last to the first, which protects
// them from releases that know no reservations.

const (
	// maxReserved is how many keys a command reserves, unless its next batch has more.
	maxReserved = 2000
	// reserveInterval is a third of the time for which an inbox respects a reservation.
	reserveInterval = 20 * time.Second
)

// messageKey identifies messages that a consumer handles in order. Only a message without a key has
// an event.
type messageKey struct {
	consumer, key string
	event         outbox.ID
}

// keyOf returns the zero value for a parked message, which no consumer runs or waits for.
func keyOf(m *inbox.DeadMessage) messageKey {
	switch {
	case !parkable(*m):
		return messageKey{}
	case m.Key == "":
		return messageKey{consumer: m.Consumer, event: m.ID}
	default:
		return messageKey{consumer: m.Consumer, key: m.Key}
	}
}

// discardCandidates selects the messages to discard. Discarding a parked message discards all the
// versions of its event, so the message gets the key of any version that a consumer may still run.
func discardCandidates(ctx context.Context, o storage.Operator, s Selection) ([]Row, error) {
	rows, err := deadMessages(ctx, o, s)
	if err != nil {
		return rows, err
	}
	for batch := range slices.Chunk(rows, BatchSize) {
		events, keys := map[int64]messageKey{}, map[messageKey]messageKey{}
		s := Selection{Filter: storage.Filter{IDs: column(batch, id)}, MessageState: inbox.StateAny}
		_, err := messagesWhere(ctx, o, s, func(m inbox.DeadMessage) bool {
			event := messageKey{consumer: m.Consumer, event: m.ID}
			events[m.Number], keys[event] = event, cmp.Or(keys[event], keyOf(&m))
			return false
		})
		if err != nil {
			return nil, err
		}
		for n, row := range batch {
			batch[n].key = cmp.Or(row.key, keys[events[row.Seq]])
		}
	}
	return rows, nil
}

func (k messageKey) message() inbox.DeadMessage {
	return inbox.DeadMessage{Consumer: k.consumer, Message: outbox.Message{ID: k.event, Key: k.key}}
}

// sortByKey takes rows in ascending order. It puts the rows of each key together, last first.
func sortByKey(rows []Row) {
	first := map[messageKey]int64{}
	for _, row := range slices.Backward(rows) {
		first[row.key] = row.Seq
	}
	place := func(r Row) int64 {
		switch {
		case r.lastFirst:
			return 0
		case r.key == messageKey{}:
			return r.Seq
		}
		return first[r.key]
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(b.Seq, a.Seq))
	})
}

// keyedChange is a change to messages that is under way.
type keyedChange struct {
	Change
	store    storage.Operator
	rest     []Row
	reserved map[messageKey]bool
	renewed  time.Time
}

// apply changes the next batch of rest.
func (k *keyedChange) apply(ctx context.Context, batch []Row) (int, error) {
	isMissing := func(row Row) bool { return row.key != messageKey{} && !k.reserved[row.key] }
	if time.Since(k.renewed) > reserveInterval || slices.ContainsFunc(batch, isMissing) {
		k.renewed = time.Now()
		if err := k.reserve(ctx, k.nextKeys(len(batch)), true); err != nil {
			return 0, err
		}
	}
	n, err := k.Apply(ctx, k.store, batch)
	k.rest = k.rest[len(batch):]
	var finished []inbox.DeadMessage
	for _, row := range batch {
		if k.reserved[row.key] && (len(k.rest) == 0 || k.rest[0].key != row.key) {
			finished = append(finished, row.key.message())
			delete(k.reserved, row.key)
		}
	}
	if err != nil {
		return n, err
	}
	return n, k.reserve(ctx, finished, false)
}

func (k *keyedChange) reserve(ctx context.Context, all []inbox.DeadMessage, reserved bool) error {
	if len(all) == 0 {
		return nil
	}
	if keys := keeperOf(k.store); keys != nil {
		return keys.ReserveKeys(ctx, all, reserved)
	}
	return nil
}

// nextKeys records the first keys of rest as reserved, including those of a batch of the given
// size. It returns a message for each.
func (k *keyedChange) nextKeys(size int) (messages []inbox.DeadMessage) {
	k.reserved = map[messageKey]bool{}
	for n, row := range k.rest {
		if n >= size && len(messages) >= maxReserved {
			break
		}
		if row.key != (messageKey{}) && !k.reserved[row.key] {
			k.reserved[row.key] = true
			messages = append(messages, row.key.message())
		}
	}
	return messages
}
