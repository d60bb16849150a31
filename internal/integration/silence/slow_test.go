//go:build servers

package silence_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
)

// A large value takes 20 s on the slow link, which is twice the time for which a session may wait
// for its client.
const slowRate, largeSize = 200_000, 4_000_000

// withSlowDatabase returns a world whose jobs have time for a transfer that a busy machine makes
// several times slower. A session may still wait only 10 s for its client.
func withSlowDatabase(t *testing.T, d database) *world {
	w := withSilentDatabase(t, d)
	w.jobs.Lease, w.jobs.Timeout = eventually.Patience, eventually.Patience
	return w
}

// slowLinkStory checks that a link which is only slow is not taken for a silent one.
func (w *world) slowLinkStory() error {
	for _, proxy := range w.silent {
		proxy.Throttle(slowRate)
	}
	must(w.T, w.send(w.large))
	w.await([]item{w.large})

	if n := w.transfers.Load(); n != 2 {
		return fmt.Errorf("the upload and the download began %d times, want once each", n)
	}
	return errors.Join(w.checkEffects(), w.checkLog())
}

// transfer makes a job send a large value, and a consumer receive one. A request has too little
// time for either.
func (w *world) transfer(ctx context.Context, tx any, kind string) error {
	statement := fmt.Sprintf("SELECT repeat('x', %d)", largeSize)
	switch kind {
	case "request":
		return nil
	case "job":
		statement = "SELECT length('" + strings.Repeat("x", largeSize) + "')"
	}

	w.transfers.Add(1)
	if err := exec(ctx, tx, "SELECT 1"); err != nil { // the server then has the transaction
		return err
	}
	return exec(ctx, tx, statement)
}
