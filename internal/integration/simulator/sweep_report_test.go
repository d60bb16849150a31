package simulator

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestSweepJudgesReports checks that the sweep blames a process for a missing report only if the
// process had the chance to make one.
func TestSweepJudgesReports(t *testing.T) {
	const call = "SweepKeys@store.go:51" + refused
	for _, c := range []struct {
		name            string
		failsDuringStop bool
		reportAfter     time.Duration // zero if the process swallows the failure
		wantSilent      bool
	}{
		{name: "swallowed", wantSilent: true},
		{name: "reported late", reportAfter: 10 * time.Second},
		{name: "failed during the stop", failsDuringStop: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := &injector{targets: []string{call}}
				w := &trial{T: t, injector: in}
				stop := func() { in.strikes(call) }
				if !c.failsDuringStop {
					in.strikes(call)
				}
				if c.reportAfter > 0 {
					report := time.AfterFunc(c.reportAfter,
						func() { _, _ = fmt.Fprint(in, errInjected) })
					stop = func() { report.Stop() }
				}

				w.stopAfterReport(stop)
				if got := in.isSilent(); got != c.wantSilent {
					t.Errorf("isSilent: got %v, want %v", got, c.wantSilent)
				}
			})
		})
	}
}
