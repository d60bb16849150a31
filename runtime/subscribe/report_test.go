package subscribe

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func newStockSubscriber(t *testing.T, consumer inbox.Config, config Config) *Subscriber {
	store := new(meminbox.Store)
	s, err := New(nil,
		inbox.New("stock", store, map[string]inbox.Route[any]{}).Configure(consumer), config)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDecoderOutageIsReportedUntilItsMessageIsDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing delivery.Failing
		ctx, down := env.With(t.Context(), env.Env{Failing: &failing}), true
		s := newStockSubscriber(t, inbox.Config{Topics: []string{"t"}}, Config{
			Decoders: map[string]Decoder{
				"t": func(_ context.Context, m *outbox.Message) ([]byte, error) {
					if down && string(m.Payload) == "new" {
						return nil, errors.New("no answer")
					}
					return []byte("{}"), nil
				},
			},
		})
		decode := func(body string, want bool) {
			t.Helper()
			time.Sleep(maxFetchPause)
			m, _ := cloudevents.Binding{}.DecodeRecord(cloudevents.Record{
				Topic: "t", Body: []byte(body), Headers: func(func(string, string) bool) {},
			})
			if _, err := s.Decode(ctx, m); failing.AwaitsDecoder() != want {
				t.Errorf("after %s and %v: got %v, want %v", body, err, !want, want)
			}
		}
		decode("new", false)
		decode("new", true)
		decode("cached", true)
		down = false
		decode("new", false)
	})
}

type lastIgnored env.Ignored

func (*lastIgnored) AppliedSingly(_ string, _, _, _ time.Duration) {}

func (*lastIgnored) Failed(env.Failure)                  {}
func (l *lastIgnored) Ignored(kind env.Ignored, _ int64) { *l = lastIgnored(kind) }

func TestRejectedMessagesAreCounted(t *testing.T) {
	var got lastIgnored
	ctx := env.With(t.Context(), env.Env{Reporter: &got})
	s := newStockSubscriber(t, inbox.Config{}, Config{Logger: slog.New(slog.DiscardHandler)})
	s.recordUnreadable(ctx, &Delivery{Topic: "t", Err: cloudevents.ErrForeign})
	if got.Consumer != "stock" || got.Topic != "t" || !strings.Contains(got.Type, "rejected") {
		t.Errorf("got %+v", got)
	}
}

func TestLogNamesWhyAnEventIsIgnored(t *testing.T) {
	var out strings.Builder
	since, log := time.Now(), slog.New(slog.NewTextHandler(&out, nil))
	s := newStockSubscriber(t, inbox.Config{Since: since}, Config{Logger: log})
	for want, m := range map[string]*outbox.Message{
		"before the consumer's starting point": {CreatedAt: since.Add(-time.Hour)},
		"does not handle":                      {CreatedAt: since},
		"for another consumer":                 {OnlyFor: "mailer"},
	} {
		s.logIgnored(t.Context(), m)
		s.logIgnored(t.Context(), m)
		if n := strings.Count(out.String(), want); n != 1 {
			t.Errorf("got %q %d times in:\n%s", want, n, &out)
		}
	}
}
