package enclosing

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func open(ctx context.Context) (context.Context, *int) {
	t, store := new(Tx), new(int)
	t.Open("the driver's transaction")
	return t.Context(ctx, Handler{Store: store, Kind: "job", Name: "mail.send"}), store
}

func TestWarningIsLoggedOnceAndReachesEveryTest(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	clear(warnings.logged)
	ctx, store := open(t.Context())
	reports := 0
	for range 2 {
		stop := Watch(store, func(...any) { reports++ })
		CheckBegin(ctx)
		stop()
		CheckBegin(ctx)
	}
	if lines := strings.Count(log.String(), `inside="job mail.send"`); lines != 1 || reports != 2 {
		t.Errorf("got %d lines and %d reports, want 1 and 2:\n%s", lines, reports, &log)
	}
}

func TestNestedCallWithTheOuterContextWaitsOnlyUntilThatEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ctx, store := open(ctx)
	outer, err := Join(ctx, store)
	if err != nil {
		t.Fatal(err)
	}
	defer outer.Leave()
	cancel()
	if _, err := Join(ctx, store); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
