package operate

import (
	"bytes"
	"cmp"
	"slices"
)

// applyCorrections replaces each event with the latest one that has the same id, type and version.
// A consumer applies only the first message of an id, so it would otherwise drop the correction.
// The correction takes the original's place in the key. If it has another key, it keeps its own
// place and is sent twice, so that the command reports as many events as its dry run.
func applyCorrections(events []retained) {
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
	isMoved, latest := false, -1
	places := make([]int, len(events))
	for _, i := range order {
		if latest < 0 || compareIDs(latest, i) != 0 {
			latest = i
		}
		places[i] = i
		if events[i].key != events[latest].key {
			places[i], isMoved = latest, true
		}
		events[i] = events[latest]
	}
	if isMoved {
		slices.Sort(places)
		unmoved := slices.Clone(events)
		for i, from := range places {
			events[i] = unmoved[from]
		}
	}
}
