//go:build unix && servers

package redis_test

import (
	"fmt"
	"testing"
)

func TestServersPublisherRecordsSinceWhenAReplicaIsAway(t *testing.T) {
	inWorld(t, func(w *world) {
		w.do("set", "{"+topic+"}::replicas", 1)
		retained := topology(nil)
		retained.RetainsEvents = true
		var err error
		w.publisher, err = w.transport.Publisher(w.Context(), retained)
		check(w.T, err)
		w.wantOutage("too few replicas")

		// Moving the publisher's own record back stands for the minute that it has to wait.
		key := "{" + topic + "}::shortage"
		record := w.admin.Get(w.Context(), key).Val()
		var fewest, since int64
		if _, err := fmt.Sscan(record, &fewest, &since); err != nil {
			w.Fatalf("got the shortage %q, want a count and a time", record)
		}
		w.do("set", key, fmt.Sprint(fewest, since-61))
		w.publishEventually("a")
	})
}
