//go:build servers

package consumers_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// queueing is a store whose retries and replays wait for a connection, and fail if that wait does.
type queueing struct {
	inbox.Store[pgx.Tx]

	wait func() error
}

func (q queueing) InTx(
	ctx context.Context, p inboxstore.InTxParams[pgx.Tx],
) (inboxstore.InTxResult, error) {
	if p.Options.Retry {
		if err := q.wait(); err != nil {
			return inboxstore.InTxResult{}, err
		}
	}
	return q.Store.InTx(ctx, p)
}

// replayAfterWait requests a replay that fails if it runs. While the replay waits for a connection,
// a replica that finds no claim requests it again. The wait ends with the given result.
func replayAfterWait(t *testing.T, result error) (before, after inboxstore.DeadMessage) {
	s, store := racingSuite(t)
	s.offer(ofKey("k", 1)...)
	s.command("park --all")
	s.command("replay --all")
	before, waits := s.dead(inboxstore.Filter{})[0], 0
	i := consumer(queueing{store, func() error {
		d := s.dead(inboxstore.Filter{})[0]
		_, err := parts.Of(store).Inbox.MarkReplay(t.Context(), consumerstore.MarkReplayParams{
			Consumer: d.Consumer, Event: d.ID, Version: d.Version, Replaying: true, Error: d.Error,
		})
		must(t, err)
		waits++
		return result
	}}, parking, s.refuse)
	must(t, i.Upkeep(t.Context()))
	equal(t, "waits", waits, 1)
	return before, s.dead(inboxstore.Filter{})[0]
}

func TestWaitForAConnectionDoesNotCountAsACrashOfAReplay(t *testing.T) {
	t.Parallel()
	before, after := replayAfterWait(t, inbox.ErrInFlight)
	equal(t, "the replay is requested", after.Replaying, true)
	equal(t, "the error", after.Error, before.Error)
}

func TestReplayThatFailsAfterAWaitIsNotRepeated(t *testing.T) {
	t.Parallel()
	before, after := replayAfterWait(t, nil)
	equal(t, "the replay is requested", after.Replaying, false)
	equal(t, "attempts", after.Attempts, before.Attempts+1)
}

func TestRequestThatMeetsAFailingReplayIsKept(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]inbox.Config{"parked": parking, "blocked": blocking} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, _ := racingSuite(t)
			m := ofKey("k", 1)[0]
			_, _ = consumer(s.store, config, s.refusing("1")).Handle(t.Context(), m)
			s.replay(m)
			overtaken := func(ctx context.Context, tx pgx.Tx, m *outbox.Message) error {
				s.replay(m)
				return s.refuse(ctx, tx, m)
			}
			must(t, consumer(s.store, config, overtaken).Upkeep(t.Context()))
			after := s.dead(inboxstore.Filter{})[0]
			equal(t, "requests", after.Replays, 2)
			equal(t, "the replay is requested", after.Replaying, true)
		})
	}
}
