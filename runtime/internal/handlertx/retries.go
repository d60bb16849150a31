package handlertx

import (
	"slices"
	"strings"
	"time"
)

func (o *owner) isRetries() bool { return strings.HasSuffix(o.name, retries) }

// retryLimit returns how many slots one consumer's retries may hold, given that they may all hang.
// They leave an eighth of the slots. They also leave one for the consumer's new messages, and two
// for each other consumer, which may have retries too. They can always have half of the slots.
func (s *Slots) retryLimit() int {
	consumers := map[string]bool{}
	for _, o := range s.owners {
		if isConsumer(o.name) && !o.isLoan() {
			consumers[strings.TrimSuffix(o.name, retries)] = true
		}
	}
	left := max(s.size()/8, 2*len(consumers)-1)
	if len(consumers) < s.declared { // another consumer may appear
		left += 2
	}
	return max(1, s.size()/2, s.size()-left)
}

// noteEnd records that one of o's transactions has ended.
func (o *owner) noteEnd() { o.ends = [2]time.Time{o.ends[1], time.Now()} }

// mayCompete reports whether waiting retries may take a first slot as a consumer would. They
// usually leave spare slots, but busy owners that hold one slot each may never leave any. In case
// the retry hangs, one of those owners must have ended two transactions recently. The longer the
// retry has waited, the slower that owner may be. The store may hold its own slots for ever.
func (s *Slots) mayCompete(o *owner) bool {
	return len(o.waiting) > 0 && slices.ContainsFunc(s.owners, func(other *owner) bool {
		recently := max(time.Second, time.Since(o.waiting[0].since)/2)
		return other.held == 1 && other.name != "" && !other.isRetries() &&
			time.Since(other.ends[0]) < recently
	})
}
