package operate

import (
	"bytes"
	"cmp"
	"slices"
)

// findLatest returns for each event the index of the latest one with the same id, type and version.
// It also counts the events that are not the latest.
func findLatest(events []retained) (latest []int, repeats int) {
	compareIDs := func(i, j int) int {
		a, b := &events[i], &events[j]
		return cmp.Or(bytes.Compare(a.Event[:], b.Event[:]),
			cmp.Compare(a.kind.name, b.kind.name), cmp.Compare(a.kind.version, b.kind.version))
	}
	order := make([]int, len(events))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { // the latest event of an id comes first
		return cmp.Or(compareIDs(i, j), cmp.Compare(events[j].created, events[i].created), j-i)
	})
	latest = make([]int, len(events))
	for n, i := range order {
		latest[i] = i
		if n > 0 && compareIDs(order[n-1], i) == 0 {
			latest[i] = latest[order[n-1]]
			repeats++
		}
	}
	return latest, repeats
}

// replaceWithLatest puts each correction in its original's place in the key, because a consumer
// applies only the first message of an id. A correction with another key keeps its own place. In
// either case it is sent twice, so that the command reports as many events as it has selected.
func replaceWithLatest(events []retained, latest []int) []retained {
	places := make([]int, len(events))
	for i, e := range events {
		places[i] = i
		if e.key != events[latest[i]].key {
			places[i] = latest[i]
		}
	}
	slices.Sort(places)
	replaced := make([]retained, len(events))
	for n, i := range places {
		replaced[n] = events[latest[i]]
	}
	return replaced
}
