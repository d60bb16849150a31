package broker

import (
	"testing"
	"time"
)

func TestBusyPartitionCatchesUpWithItsEarlierEnd(t *testing.T) {
	var p Progress
	for i, c := range []struct{ acknowledged, end, want int64 }{
		{5, 5, 0}, {8, 10, 0}, {9, 20, 0}, {10, 30, 1}, {35, -1, 3}, {50, -1, 3}, {60, 60, 6},
	} {
		p.Observe(time.Unix(int64(i), 0), c.acknowledged, c.end)
		if got := p.CaughtUp().Unix(); got != c.want {
			t.Errorf("measurement %d: caught up with measurement %d, want %d", i, got, c.want)
		}
	}
}
