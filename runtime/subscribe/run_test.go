package subscribe_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

func TestConsecutiveEventsOfAKeyShareASet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		handle := func(_ context.Context, all []inbox.Delivered[int]) error {
			time.Sleep(time.Second)
			sizes = append(sizes, len(all))
			return nil
		}
		b := newBroker(time.Hour)
		s, err := subscribe.New(&source{broker: b},
			inbox.New("sets", storetest.Typed[int](new(meminbox.Store)),
				map[string]inbox.Route[int]{
					"x@1": func(ctx context.Context, _ int, m *outbox.Message) error {
						return inbox.JoinSet(ctx, m, 0, handle)
					},
				}).Configure(inbox.Config{Set: 10}),
			subscribe.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		publish(t, b, event("x", "k"))
		time.AfterFunc(time.Second/2, func() {
			for range 12 {
				publish(t, b, event("x", "k"), event("ignored", "k"))
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err = s.Run(ctx)
		want := subscribe.Stats{Acknowledged: 13, Ignored: 12}
		if fmt.Sprint(sizes) != "[1 10 2]" || s.Stats() != want || err != nil {
			t.Errorf("got sets of %v, %+v and %v, want [1 10 2] and %+v",
				sizes, s.Stats(), err, want)
		}
	})
}
