package operate

import (
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

func TestDebeziumNeedsTheLogicalWALLevel(t *testing.T) {
	for level, want := range map[string]bool{"minimal": true, "replica": true, "logical": false} {
		problems := captureProblems(eventstore.InspectCaptureResult{WALLevel: level})
		got := slices.ContainsFunc(problems,
			func(problem string) bool { return strings.Contains(problem, "wal_level") })
		if got != want {
			t.Errorf("%s: got %q", level, problems)
		}
	}
}
