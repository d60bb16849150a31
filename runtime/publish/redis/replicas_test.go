package outboxredis

import (
	"testing"
	"time"
)

func TestOnlyWorkingReplicasAreOnline(t *testing.T) {
	for line, want := range map[string]int{
		"slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=1":       1,
		"slave0:ip=10.0.0.2,port=6379,state=online":                       1,
		"slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=12":      0,
		"slave0:ip=10.0.0.2,port=6379,state=wait_bgsave,offset=0,lag=0":   0,
		"slave0:ip=0.0.0.0,port=0,state=online,offset=0,lag=0":            0,
		"slave12:ip=10.0.0.2,port=6379,state=online,offset=1,lag=0,io=12": 1,
	} {
		if got := countOnline("role:master\r\n" + line + "\r\n"); got != want {
			t.Errorf("%s: got %d, want %d", line, got, want)
		}
	}
}

func TestReplicaIsForgottenAfterAMinuteAway(t *testing.T) {
	// Each test sees some replicas online every 40 s, and then requires some to confirm an event.
	for _, test := range []struct {
		name         string
		isRetained   bool
		online, want []int
	}{
		{"none", false, []int{0, 0}, []int{0, 0}},
		{"a majority", false, []int{1, 2, 3, 4}, []int{1, 1, 2, 2}},
		{"scaled down", false, []int{3, 1, 1, 1}, []int{2, 2, 2, 1}},
		{"the last stays", false, []int{3, 0, 0, 0, 0, 0, 0}, []int{2, 2, 2, 1, 1, 1, 1}},
		{"the last goes", true, []int{1, 0, 0, 0}, []int{1, 1, 1, 0}},
		{"away twice", true, []int{1, 0, 1, 0, 0, 0}, []int{1, 1, 1, 1, 1, 0}},
		{"one after another", true, []int{2, 1, 0, 0, 0}, []int{1, 1, 1, 1, 0}},
	} {
		var record replicaRecord
		now := time.Now()
		for i, online := range test.online {
			now = now.Add(40 * time.Second)
			record = record.observe(online, now, test.isRetained)
			if got := majorityOf(record.known); got != test.want[i] {
				t.Errorf("%s, step %d: got %d, want %d", test.name, i, got, test.want[i])
			}
		}
	}
}
