package operate

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
)

var keySeed = maphash.MakeSeed()

func hashKey(key string) uint64 {
	if key == "" {
		return 0
	}
	return maphash.String(keySeed, key)
}

// restoreKeyOrder sorts each key's events as they were in the outbox, within the places that the
// key occupies. They arrive in the order in which they were settled, which is wrong if a settle
// failed, or if the database's clock was set back.
func restoreKeyOrder(events []retained) {
	places := map[uint64][]int{}
	for i, e := range events {
		places[e.key] = append(places[e.key], i)
	}
	delete(places, 0)
	for _, at := range places {
		own := make([]retained, len(at))
		for n, i := range at {
			own[n] = events[i]
		}
		if seqRestarted(own) {
			continue
		}
		slices.SortStableFunc(own, func(a, b retained) int { return cmp.Compare(a.place, b.place) })
		for n, i := range at {
			events[i] = own[n]
		}
	}
}

// seqRestarted reports whether the sequence went back rather than the clock, as after logical
// replication. Version 7 ids decide, because they hold the producer's time.
func seqRestarted(events []retained) bool {
	for i := 1; i < len(events); i++ {
		a, b := events[i-1], events[i]
		if b.place < a.place && a.Event.Version() == 7 && b.Event.Version() == 7 &&
			bytes.Compare(a.Event[:], b.Event[:]) < 0 {
			return true
		}
	}
	return false
}

// ascendingRun returns how many of the first events are sorted by time and seq.
func ascendingRun(events []retained) int {
	for i := 1; i < len(events); i++ {
		a, b := events[i-1], events[i]
		if cmp.Or(a.at.Compare(b.at), cmp.Compare(a.Seq, b.Seq)) > 0 {
			return i
		}
	}
	return len(events)
}
