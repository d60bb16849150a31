//go:build servers

package simulate_test

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
)

// waitIn makes an event in the given versions wait for a consumer that fails on version 2.
func waitIn(w *simulate.World, versions ...int) {
	w.UseKafka()
	store, r := w.Single(), readerOf(2)
	r.failWith(errRates)
	enqueue(w, store, entry{key: "a", N: 1}, versions...)
	w.Start(reading(r))
	simulate.Pass(time.Minute)
}

func TestStatusAsksForAReleaseThatKnowsAWaitingVersion(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		waitIn(w, 1)
		w.Status().Has("waiting messages", "deploy a release")
	})
}

func TestStatusAsksForNoReleaseIfAKnownVersionFails(t *testing.T) {
	simulate.Test(t, func(w *simulate.World) {
		waitIn(w, 1, 2)
		w.Status().Has("waiting messages").Lacks("deploy a release")
	})
}
