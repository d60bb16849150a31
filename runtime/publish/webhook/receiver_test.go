package outboxwebhook

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestOnlyHandlerFailuresCostTheSenderAnAttempt(t *testing.T) {
	t.Parallel()
	for failure, want := range map[*inbox.HandlerError]string{
		{Err: io.EOF, Called: true}:                  "refused",
		{Err: io.EOF}:                                "unreachable",
		{Err: inbox.ErrConnectionLost, Called: true}: "held",
		{Err: inbox.ErrInFlight}:                     "held",
		{Err: delivery.ErrDelayed}:                   "held",
		{Err: inbox.ErrUnknownEvent}:                 "held",
		{Err: inbox.ErrBlocked, Called: true}:        "held",
	} {
		r := receiverOf(t, returning(failure), returning(nil))
		got := verdict(publisherTo(t, serve(t, r.ServeHTTP)).Publish(t.Context(), event()))
		if got != want || r.Stats()[1].Acknowledged != 1 {
			t.Errorf("%v: got %s and %+v, want %s and the second handler to run",
				failure, got, r.Stats(), want)
		}
	}
}

func TestDelayOfOneConsumerDoesNotHideTheOutageOfAnother(t *testing.T) {
	t.Parallel()
	r := receiverOf(t, returning(&inbox.HandlerError{Err: delivery.ErrDelayed}),
		returning(&inbox.HandlerError{Err: errors.Join(delivery.ErrCrowded, inbox.ErrInFlight)}),
		returning(&inbox.HandlerError{Err: inbox.ErrConnectionLost}))
	got := verdict(publisherTo(t, serve(t, r.ServeHTTP)).Publish(t.Context(), event()))
	if got != "unreachable" {
		t.Errorf("got %s, want unreachable", got)
	}
}

func TestReceiverTrustsOnlyTheSignedParts(t *testing.T) {
	t.Parallel()
	r := receiverOf(t, func(_ context.Context, m *outbox.Message) error {
		if len(m.Headers) > 0 || m.OnlyFor != "" {
			return errors.New("unsigned headers reached the handler")
		}
		return nil
	})
	body, err := encode(event())
	must(t, err)
	for _, c := range []struct {
		header  string
		padding int
		want    int
	}{
		{"Authorization", 0, 204}, {"Ce-Onlyfor", 0, 204}, {"Accept", 1, 401},
		{headerID, 0, 401}, {headerTimestamp, 0, 401}, {headerSignature, 0, 401},
		{"Accept", 2 << 20, 413},
	} {
		request := httptest.NewRequest(http.MethodPost, "/",
			io.MultiReader(bytes.NewReader(body), bytes.NewReader(make([]byte, c.padding))))
		r.keys.sign(request.Header, "id", body)
		request.Header.Set(c.header, "1")
		w := httptest.NewRecorder()
		if r.ServeHTTP(w, request); w.Code != c.want {
			t.Errorf("%+v: got status %d", c, w.Code)
		}
	}
}

func TestHandlerOutlastsTheRequest(t *testing.T) {
	t.Parallel()
	ctx, hangUp := context.WithCancel(t.Context())
	r := receiverOf(t, func(ctx context.Context, _ *outbox.Message) error {
		hangUp()
		return ctx.Err()
	})
	body, err := encode(event())
	must(t, err)
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(body))
	r.keys.sign(request.Header, "id", body)
	if r.ServeHTTP(httptest.NewRecorder(), request); r.Stats()[0].Acknowledged != 1 {
		t.Errorf("got %+v, want the event to be applied", r.Stats())
	}
}
