package rpc

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestClientRetriesOnlyUnknownOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for attempt, want := range map[Attempt]int{
			{io.EOF, unavailable, ""}:                      8,
			{io.EOF, deadlineExceeded, ""}:                 8,
			{io.EOF, unavailable, "request_unconfirmed"}:   8,
			{io.EOF, aborted, "idempotency_key_in_flight"}: 8,
			{io.EOF, aborted, ""}:                          1,
			{io.EOF, unavailable, "declared"}:              1,
			{io.EOF, internal, undeclared}:                 1,
		} {
			got := Retry{}.Call(t.Context(), "", func(context.Context) Attempt { return attempt })
			if got.Attempts != want {
				t.Errorf("%v: got %d attempts, want %d", attempt, got.Attempts, want)
			}
		}
	})
}

func TestClientRetriesASilentServerUntilTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
		defer cancel()
		got := Retry{}.Call(ctx, "", func(ctx context.Context) Attempt {
			<-ctx.Done()
			return Attempt{Err: io.EOF, Code: deadlineExceeded}
		})
		if got.Attempts != 2 || !errors.Is(got, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error after two attempts", got)
		}
	})
}
