package history

import (
	"cmp"
	"slices"
	"time"
)

// series identifies the rows of a key whose seqs can be compared. Without a key it has no order.
type series struct{ table, key string }

// sortEntries orders entries by time, but keeps the order of each series. Times alone would
// mislead, because an event can have that of its transaction's start, and clocks can be set back.
func sortEntries(all []*Entry) {
	slices.SortStableFunc(all, func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.series.table, b.series.table), cmp.Compare(a.seq, b.seq))
	})
	moments, latest := map[*Entry]moment{}, map[series]moment{}
	for _, e := range all {
		if own := (moment{e.At, e.depth}); e.series.key == "" || own.compare(latest[e.series]) > 0 {
			latest[e.series] = own
		}
		moments[e] = latest[e.series]
	}
	slices.SortStableFunc(all, func(a, b *Entry) int { return moments[a].compare(moments[b]) })
}

// moment puts an effect after its cause, even if the database gave both the same time.
type moment struct {
	at    time.Time
	depth int
}

func (m moment) compare(n moment) int { return cmp.Or(m.at.Compare(n.at), m.depth-n.depth) }

// The tables of series. Entries with the same time are shown in this order, which is that of their
// progress: what a consumer has received was published before the events that are still pending.
const (
	tableSent   = "1 published events"
	tableInbox  = "2 messages"
	tableOutbox = "3 events"
	tableJobs   = "4 jobs"
)
