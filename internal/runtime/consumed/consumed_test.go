package consumed_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
)

var errDenied, errDown = errors.New("permission denied"), errors.New("connection refused")

// store records the positions that it is given, unless it has an error.
type store struct {
	mu    sync.Mutex
	err   error
	saved []int64
}

func (s *store) ReadPositions(context.Context, string) (map[string]consumed.Position, error) {
	return nil, s.err
}

func (s *store) SavePosition(ctx context.Context, _, _ string, p consumed.Position) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := errors.Join(s.err, ctx.Err())
	if err == nil {
		s.saved = append(s.saved, p.Unhandled)
	}
	return err
}

func (s *store) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// track runs a Keeper of one source, whose position is unknown while it is 0.
func track(t *testing.T, s *store, log *bytes.Buffer) (*consumed.Keeper, *atomic.Int64) {
	isDenial := func(err error) bool { return errors.Is(err, errDenied) }
	k := consumed.NewKeeper(s, "stock", slog.New(slog.NewTextHandler(log, nil)), isDenial)
	at := new(atomic.Int64)
	k.Track("orders", func() (consumed.Position, bool) {
		return consumed.Position{Unhandled: at.Load()}, at.Load() > 0
	})
	go k.Run(t.Context())
	return k, at
}

func passMinute() {
	time.Sleep(time.Minute)
	synctest.Wait()
}

func TestAPositionIsSavedWhenItHasChangedAndAtItsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(store)
		k, at := track(t, s, new(bytes.Buffer))
		passMinute()
		at.Store(7)
		passMinute()

		at.Store(3)
		stopped, stop := context.WithCancel(t.Context())
		stop()
		k.Release(stopped, "orders")
		at.Store(9)
		passMinute()
		if want := []int64{7, 3}; !slices.Equal(s.saved, want) {
			t.Errorf("saved %v, want %v", s.saved, want)
		}
	})
}

func TestAFailedSaveIsRepeatedAndOnlyAMissingGrantIsLogged(t *testing.T) {
	for err, warnings := range map[error]int{errDenied: 1, errDown: 0} {
		synctest.Test(t, func(t *testing.T) {
			s, log := &store{err: err}, new(bytes.Buffer)
			k, at := track(t, s, log)
			k.Read(t.Context())
			at.Store(7)
			passMinute()
			s.fail(nil)
			passMinute()

			if want := []int64{7}; !slices.Equal(s.saved, want) {
				t.Errorf("%v: saved %v, want %v", err, s.saved, want)
			}
			if got := strings.Count(log.String(), "inbox_position"); got != warnings {
				t.Errorf("%v: got %d warnings, want %d", err, got, warnings)
			}
		})
	}
}
