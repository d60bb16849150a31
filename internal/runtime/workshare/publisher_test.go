package workshare

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBusyStoreYieldsThePublisherOnlyBesideAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Publisher
		busy, quiet := p.Share(), p.Share()
		waits := func(s *Share) bool {
			began := time.Now()
			s.Enter(4)
			return time.Since(began) > 0
		}
		if first, second := waits(busy), waits(busy); first || second || waits(quiet) {
			t.Error("a store waited while it was alone, or for its first call")
		}
		if !waits(busy) {
			t.Error("the busy store did not yield")
		}
		for range 3 {
			time.Sleep(period)
			busy.Leave()
			busy.Enter(4)
		}
		if waits(busy) {
			t.Error("the busy store still yields to an idle one")
		}
	})
}
