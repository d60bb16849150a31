package inbox_test

import (
	"errors"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Earlier releases read these rows during a rolling deploy.
func TestNoticesKeepTheirStoredForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(),
			countingStore{newMemStore(), map[consumerstore.ReadAttemptsParams]int32{}}
		routes := map[string]inbox.Route[*memTx]{"order.placed@1": inbox.RouteTo(record)}
		i := inbox.New("books", s, routes).Configure(inbox.Config{
			Catalogue: inbox.Catalogue{Service: "orders", Former: []string{"order.paid"}},
		})
		dead := []inboxstore.DeadMessage{{Consumer: "books", Key: "o1"}}
		_, err := i.Handle(ctx, &outbox.Message{Source: "orders", Type: "order.paid"})
		err = errors.Join(err, i.Upkeep(ctx), i.SetPaused(ctx, true), i.SetPaused(ctx, true),
			i.Commands().ReserveKeys(ctx, dead, true))
		got := map[string]int32{}
		for key, count := range s.counts {
			got[key.Consumer+" "+key.Event.String()] = count
		}
		want := map[string]int32{
			"handles:books 9297e678-08ac-539d-a32d-58a23e3d34f0":  1,
			"ignores:books 1f0d49a9-c476-5e39-8f77-3d14edc568c7":  1,
			"pauses:books e129f27c-5103-5c5c-844b-cdf0a15e160d":   3,
			"reserves:books c9086752-6e83-5644-b60c-0aff59790aa6": 1,
		}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	})
}
