package inbox_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// ailing is an inbox whose upkeep fails until a time.
type ailing struct {
	*inbox.Inbox[*memTx]
	until time.Time
}

func (a ailing) Upkeep(context.Context) error {
	if time.Now().Before(a.until) {
		return errors.New("no database")
	}
	return nil
}

// TestAnOutageIsTwoLinesInTheLog has an upkeep fail for an hour, every five seconds.
func TestAnOutageIsTwoLinesInTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		var log bytes.Buffer
		i := ailing{newInbox(newMemStore(), record), time.Now().Add(time.Hour)}
		inbox.Maintain(ctx, slog.New(slog.NewTextHandler(&log, nil)), i)
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 2 || !strings.Contains(lines[0], "failed; retrying") ||
			!strings.Contains(lines[1], "works again") {
			t.Errorf("got %d lines, of which the last is %s", len(lines), lines[len(lines)-1])
		}
	})
}

// unforgetting is a store whose Forget fails once.
type unforgetting struct {
	*memStore
	calls int
}

func (s *unforgetting) Parts() storage.Parts { return s.replacedBy(s) }

func (s *unforgetting) Forget(
	context.Context, consumerstore.ForgetParams,
) (consumerstore.ForgetResult, error) {
	s.calls++
	if s.calls == 1 {
		return consumerstore.ForgetResult{}, errors.New("no database")
	}
	return consumerstore.ForgetResult{}, nil
}

func TestNextUpkeepRepeatsFailedPruning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &unforgetting{memStore: newMemStore()}
		i := inbox.New("stock", inbox.Store[*memTx](s), map[string]inbox.Route[*memTx]{})
		for n, want := range []int{1, 2, 2} {
			if err := i.Upkeep(t.Context()); (err != nil) != (n == 0) || s.calls != want {
				t.Errorf("upkeep %d: got %v after %d calls, want %d calls", n, err, s.calls, want)
			}
		}
	})
}
