package operation

import (
	"context"
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/internal/features"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// discardMessages first parks the messages that a consumer may be running. A discard has to wait
// for a running handler, and parking cancels one that hangs.
//
// Another command can replay a parked message at any time, and parked messages have no reservation.
// The first round therefore skips replays, and a second one reserves their keys and parks them.
func discardMessages(
	ctx context.Context, o storage.Operator, rows []Row, _ []inbox.DeadMessage,
) (discarded int, _ error) {
	var replayed []messageKey
	rows, keys := slices.Clone(rows), Keys{store: o}
	for round := 1; round <= 2 && discarded < len(rows); round++ {
		added, err := addKeys(ctx, o, rows)
		if err == nil {
			replayed = append(replayed, added...)
			err = keys.reserve(ctx, added, true)
		}
		if err == nil {
			err = parkActive(ctx, o, rows)
		}
		if err != nil {
			return discarded, err
		}
		r, err := o.(inbox.Operator).DiscardDeadMessages(ctx,
			inbox.DiscardDeadMessagesParams{Numbers: column(rows, number), SkipReplays: round == 1})
		discarded += r.Discarded
		if err != nil {
			return discarded, err
		}
	}
	return discarded, keys.reserve(context.WithoutCancel(ctx), replayed, false)
}

// parkActive parks the rows that a consumer may run, if the store and the database's role can.
func parkActive(ctx context.Context, o storage.Operator, rows []Row) error {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.key == messageKey{} })
	messages, err := messagesOf(ctx, o.(inbox.Operator), rows)
	if len(messages) > 0 {
		_, err = parkMessages(ctx, o, rows, messages)
	}
	if errors.Is(err, storage.ErrUnsupported) || handlertx.IsDenied(err) {
		return nil
	}
	return err
}

// parkMessages parks messages, and waits for the handlers that were running for them. It deletes
// the messages whose events have been applied, and does not count them. A consumer would delete
// them only at the end of a page.
func parkMessages(
	ctx context.Context, o storage.Operator, rows []Row, messages []inbox.DeadMessage,
) (int, error) {
	store := o.(inbox.Operator)
	parked, err := parkInParts(ctx, store, rows, len(rows))
	// A server can limit the size or duration of a transaction, as MySQL's group replication does.
	// Each key's rows are in descending order, so its first message is then parked last.
	if err != nil && len(rows) > BatchSize {
		// If nothing is left to park, only the reply to the commit was lost, and its error stands.
		if n, again := parkInParts(ctx, store, rows, BatchSize); n > 0 {
			parked, err = n, again
		}
	}
	if err != nil || parked == 0 {
		return parked, err
	}
	applied, err := findApplied(ctx, o, messages)
	if len(applied) > 0 && err == nil {
		_, err = store.DiscardDeadMessages(ctx, inbox.DiscardDeadMessagesParams{Numbers: applied})
	}
	if errors.Is(err, storage.ErrUnsupported) || handlertx.IsDenied(err) {
		err = nil // the consumer removes them
	}
	return max(0, parked-len(applied)), err
}

// parkInParts parks size rows in each transaction.
func parkInParts(
	ctx context.Context, store inbox.Operator, rows []Row, size int,
) (parked int, _ error) {
	for part := range slices.Chunk(column(rows, number), size) {
		r, err := store.ParkWaitingMessages(ctx, inbox.WaitingMessagesParams{Numbers: part})
		parked += r.Changed
		if err != nil {
			return parked, err
		}
	}
	return parked, nil
}

// findApplied returns the numbers of the messages whose events have been applied, once none of the
// messages is being handled. A consumer applies each series in order, so the search ends at the
// first message of a series that is neither running nor applied.
func findApplied(
	ctx context.Context, o storage.Operator, messages []inbox.DeadMessage,
) (applied []int64, _ error) {
	type series struct {
		messageKey
		topic     string
		isWaiting bool
	}
	hasEnded := map[series]bool{}
	for _, m := range messages {
		s := series{keyOf(&m), m.Topic, m.Blocking}
		if !parkable(m) || hasEnded[s] {
			continue
		}
		isApplied, err := awaitHandler(ctx, o, m)
		if err != nil {
			return applied, err
		}
		hasEnded[s] = !isApplied
		if isApplied {
			applied = append(applied, m.Number)
		}
	}
	return applied, nil
}

// awaitHandler cannot wait in a store that declares no consumers.
func awaitHandler(ctx context.Context, o storage.Operator, m inbox.DeadMessage) (bool, error) {
	if keys := keeperOf(o); keys != nil {
		return keys.AwaitHandler(ctx, m)
	}
	claims := features.Of(o).Claims
	if claims == nil {
		return false, nil
	}
	r, err := claims.Handled(ctx, inbox.HandledParams{Consumer: m.Consumer, Event: m.RecordID()})
	return r.Handled, err
}
