package logs

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
)

func TestOutageIsSummarisedWithoutHidingOtherLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := Limit(Limit(slog.New(slog.NewTextHandler(&out, nil))))
		for i := range 8 * 60 * 4 {
			log.Warn("poll", "error", fmt.Errorf("read 127.0.0.1:%d: reset", i))
			log.With("id", uuid.New()).Warn("retry", "error", fmt.Errorf("%s: down", uuid.New()))
			log.With("id", i).Error("dead", "error", "refused")
			time.Sleep(250 * time.Millisecond)
		}
		log.Warn("poll", "error", "permission denied")
		log.With("consumer", "stock").Warn("poll", "error", "read 127.0.0.1:1: reset")
		for text, want := range map[string]int{
			"msg=poll": 14, "msg=retry": 67, "msg=dead": 1920, "suppressed=239": 6,
			"permission denied": 1, "stock": 1,
		} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%s: got %d lines, want %d", text, got, want)
			}
		}
	})
}

func TestDistinctErrorsCannotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := Limit(slog.New(slog.NewTextHandler(&out, nil)))
		for i := range 2 * maxKinds {
			log.Warn("failed", "error", strings.Repeat("x", i+1))
		}
		got, want := strings.Count(out.String(), "\n"), maxKinds+generalLines.burst
		if got != want {
			t.Errorf("got %d lines, want %d", got, want)
		}
	})
}
