package compat_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/golang"
)

// cyclic returns a catalogue of 20 types that all contain each other: too many to follow each path.
func cyclic(prefix string) string {
	types, payload := "types:\n", "events:\n  a.done@1:\n    payload:\n"
	for i := range 20 {
		types += fmt.Sprintf("  %s%d:\n    fields:\n      id%[2]d: {type: int32, pii: true}\n",
			prefix, i)
		for j := range 20 {
			types += fmt.Sprintf("      r%d: %s%[1]d?\n", j, prefix)
		}
		payload += fmt.Sprintf("      f%d: %s%[1]d\n", i, prefix)
	}
	return types + payload
}

func TestChangeInRenamedCyclicTypesReachesEveryMember(t *testing.T) {
	t.Parallel()
	after := strings.Replace(cyclic("New"), "id0: {type: int32", "id0: {type: int64", 1)
	_, changes := compare(t, cyclic("Old"), after)
	got := 0
	for _, c := range changes {
		if c.Breaks == compat.OldReaders|compat.Source {
			got++
		}
	}
	if got != 20 {
		t.Errorf("got %d fields that break old readers, want 20", got)
	}
	if _, err := golang.Emit(parse(t, "outbox.yaml", complete(after)), "x.test"); err != nil {
		t.Error(err)
	}
}
