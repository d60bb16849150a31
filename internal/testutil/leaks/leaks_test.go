package leaks

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

func waitOn(ch <-chan struct{}) { <-ch }

func waitForEver() { <-make(chan struct{}) }

func TestOnlyAGoroutineThatCannotContinueIsReported(t *testing.T) {
	reachable := make(chan struct{})
	defer close(reachable)
	go waitOn(reachable)
	go waitForEver()

	var err error
	eventually.True(t, "the leak is found", func() bool {
		err = check()
		return err != nil
	})
	got := err.Error()
	if !strings.Contains(got, "waitForEver") || strings.Contains(got, "waitOn") {
		t.Errorf("got %s, want only the stack of waitForEver", got)
	}
}
