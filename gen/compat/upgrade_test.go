package compat_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Release 0.8 left the ordering key out of its lock, whether that was the default or was chosen.
func TestNewDefaultsForFailuresAreNoChange(t *testing.T) {
	t.Parallel()
	c := parse(t, "outbox.yaml", complete(`
events:
  a.made@1: {key: id, payload: {id: uuid}}
  a.sold@1: {key: id, ordering: key, payload: {id: uuid}}
  a.paid@1: {key: id, ordering: strict, payload: {id: uuid}}
consumers:
  plain: {handles: [a.made@1]}
  parking: {handles: [a.sold@1], on_failure: park}
jobs:
  a.ship@1: {key: id, args: {id: uuid}}
`))
	old := lock.Normalise(c)
	for _, name := range []string{"a.made@1", "a.sold@1"} {
		editEntry(old.Events, name, func(e *lock.Event) { e.Ordering = "" })
	}

	if changes := compat.Compare(old, lock.Normalise(c)); len(changes) > 0 {
		t.Errorf("got the changes %+v, want none", changes)
	}
}
