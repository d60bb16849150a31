package ledger

import (
	"errors"
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

var errUnfinished = errors.New("the relay ended during the last attempt, as during those before")

// PoisonCandidates returns those items that a vanished relay may have had in flight. Their attempts
// must be charged before they are made. Resumed says that the items come from a read of keys.
func (l *Ledger) PoisonCandidates(items []eventstore.Item, resumed bool) []*eventstore.Item {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.anyCandidate() {
		return nil
	}
	var out []*eventstore.Item
	notDue := map[string][]*eventstore.Item{} // by key
	for n := range items {
		i := &items[n]
		key := i.Order()
		isHeld := slices.ContainsFunc(notDue[key.Text], func(head *eventstore.Item) bool {
			return head.Order().IsRelatedTo(key) && (head.Topic == i.Topic || !head.HasFailed)
		})
		if i.NotDue && key.Text != "" {
			notDue[key.Text] = append(notDue[key.Text], i)
		}
		if isHeld || !l.isCandidate(i, resumed) {
			continue
		}
		l.shards[i.Shard].candidates--
		out = append(out, i)
	}
	return out
}

func (l *Ledger) isCandidate(i *eventstore.Item, resumed bool) bool {
	s := l.shards[i.Shard]
	if s == nil || s.candidates <= 0 || i.Seq > s.lastCandidate || i.Interrupted || i.NotDue ||
		s.flight[i.Seq] != nil {
		return false
	}
	lane := s.find(i.Order())
	if resumed { // it is not the turn of one that does not wait for its key
		return !i.Policy.Unordered && (!lane.skips() || lane.mayResume())
	}
	if l.isFilled(lane) {
		return false
	}
	return (!lane.skips() || lane.head == i.Seq) && !l.followsAbsent(s, i.Order(), i.Seq)
}

// anyCandidate reports whether a shard has events left to charge.
func (l *Ledger) anyCandidate() bool {
	for _, s := range l.shards {
		if s.candidates > 0 {
			return true
		}
	}
	return false
}

// foregone returns how an event is settled that is not to be published at all; ok is false for all
// others.
func (l *Ledger) foregone(i *eventstore.Item, charged bool) (v Verdict, err error, ok bool) {
	if i.Policy.Discarded {
		return Discarded, nil, true
	}
	err = i.Fault()
	endedEveryRelay := i.Interrupted && !charged && l.spentAll(i, i.Attempts)
	if err == nil && endedEveryRelay && !l.mayInsist(i) {
		err = errUnfinished
	}
	return deadVerdict(i), err, err != nil
}

// spentAll reports whether an event has had as many attempts as it may have.
func (l *Ledger) spentAll(i *eventstore.Item, attempts int32) bool {
	most := l.MaxAttempts
	if i.Policy.MaxAttempts != 0 {
		most = i.Policy.MaxAttempts
	}
	return most > 0 && attempts >= most
}

func (l *Ledger) mayInsist(i *eventstore.Item) bool { return l.MayInsist != nil && l.MayInsist(i) }
