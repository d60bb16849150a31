package generation

import (
	"log/slog"
	"strings"
	"testing"
)

type unnumbered struct{}

func (unnumbered) EnqueueVersions() {}

type numbered int

func (n numbered) CodeGeneration() int { return int(n) }

func TestOnlyOlderGeneratedCodeIsReported(t *testing.T) {
	for store, want := range map[any]bool{
		unnumbered{}: true, numbered(current - 1): true,
		numbered(current): false, struct{}{}: false, nil: false,
	} {
		if got := Warning(store); (got != "") != want {
			t.Errorf("%#v: got the warning %q, want one: %t", store, got, want)
		}
	}
}

func TestRolesDoNotRepeatTheWarningOfTheirService(t *testing.T) {
	var out strings.Builder
	logger := slog.New(slog.NewTextHandler(&out, nil))
	Log(logger, unnumbered{})
	LogOnce(logger, unnumbered{})
	if strings.Count(out.String(), "outboxgen generate") != 1 {
		t.Errorf("got %q, want one warning", &out)
	}
}
