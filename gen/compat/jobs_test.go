package compat_test

import (
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
)

func TestReturningJobIsComparedWithItsLastArguments(t *testing.T) {
	t.Parallel()
	model := func(jobs string) lock.Model {
		return lock.Normalise(parse(t, "outbox.yaml", complete("jobs: {"+jobs+"}\n")))
	}
	empty := model("")
	empty.Remember(model("mail.send@1: {args: {id: uuid}}"))
	for scalar, want := range map[string]bool{"uuid": false, "int64": true} {
		changes := compat.Compare(empty, model("mail.send@1: {args: {id: "+scalar+"}}"))
		if slices.ContainsFunc(changes, compat.Change.Breaking) != want {
			t.Errorf("%s: got %v, want breaking: %t", scalar, changes, want)
		}
	}
}
