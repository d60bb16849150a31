package outboxnats

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	heartbeatInterval = 250 * time.Millisecond
	// replicaTimeout is how long a silent replica keeps its partitions.
	replicaTimeout = 3 * time.Second
)

// heartbeat is the state that a replica publishes. Different releases exchange it during a deploy,
// so its format and the results of assign must stay compatible.
type heartbeat struct {
	ID      string `json:"id"` // sorts by start time
	Leaving bool   `json:"leaving,omitempty"`
	Owns    []int  `json:"owns,omitempty"` // partitions being read or drained
	// Declined ranks the replica for partitions that contain events unknown to its release. The
	// replica that declined a partition last has the highest rank.
	Declined map[int]int `json:"declined,omitempty"`

	received time.Time
}

// group holds the last heartbeat of each live replica, by ID.
type group map[string]heartbeat

// assign returns the ID of the replica that should own each partition, or "" if all are leaving.
// It prefers the lowest Declined rank, then the fewest partitions, then the oldest replica.
func (g group) assign(partitions int) []string {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(g)), func(id string) bool {
		return g[id].Leaving
	})
	owners, load := make([]string, partitions), map[string]int{}
	if len(ids) == 0 {
		return owners
	}
	for p := range owners {
		owners[p] = slices.MinFunc(ids, func(a, b string) int {
			return cmp.Or(cmp.Compare(g[a].Declined[p], g[b].Declined[p]), load[a]-load[b])
		})
		load[owners[p]]++
	}
	return owners
}

func (g group) isOwned(partition int) bool {
	for _, h := range g {
		if slices.Contains(h.Owns, partition) {
			return true
		}
	}
	return false
}

// nextRank returns a Declined rank above that of every replica.
func (g group) nextRank(partition int) (rank int) {
	for _, h := range g {
		rank = max(rank, h.Declined[partition])
	}
	return rank + 1
}
