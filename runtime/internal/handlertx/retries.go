package handlertx

import (
	"slices"
	"strings"
)

func (o *owner) isRetries() bool { return strings.HasSuffix(o.name, retries) }

// retryLimit returns how many slots one consumer's retries may hold, given that they may all hang.
// They leave an eighth of the slots. They also leave one for the consumer's new messages, and two
// for each other consumer, which may have retries too. They can always have half of the slots.
func (s *Slots) retryLimit() int {
	consumers := map[string]bool{}
	for _, o := range s.owners {
		if isConsumer(o.name) || o.isRetries() {
			consumers[strings.TrimSuffix(o.name, retries)] = true
		}
	}
	left := max(s.size()/8, 2*len(consumers)-1)
	if len(consumers) < s.declared { // another consumer may appear
		left += 2
	}
	return max(1, s.size()/2, s.size()-left)
}

// noteTurn records that o begins a transaction ahead of any retries that wait without a slot.
func (s *Slots) noteTurn(o *owner) {
	clear(o.overtakes)
	for _, other := range s.owners {
		if other.held == 0 && len(other.waiting) > 0 && other.isRetries() && !o.isRetries() {
			other.overtakes[o]++
		}
	}
}

// isOverdue reports whether retries may compete for a slot like a consumer that has none. They
// usually leave spare slots, but owners with a backlog may never leave any. In case the retry
// hangs, an owner whose transactions keep ending must hold another slot, and all retries together
// must hold less than half of the slots.
func (s *Slots) isOverdue(o *owner, retrying usage) bool {
	const patience = 4 // transactions of one owner
	isMoving := func(other *owner) bool { return other.held > 0 && o.overtakes[other] >= patience }
	return retrying.held < s.size()/2 && slices.ContainsFunc(s.owners, isMoving)
}
