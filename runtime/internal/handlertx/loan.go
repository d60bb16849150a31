package handlertx

import (
	"strings"
	"time"
)

// loan ends the name under which a consumer's retries borrow a slot.
const loan = " (loan)" + retries

// OnLoan returns the options of a retry that borrows a slot beyond the retries' share. A consumer
// borrows one at a time. It may be the last slot, so the caller must cancel a slow handler.
func OnLoan(o Options) Options {
	o.Retry, o.suffix = false, loan
	return o
}

func (o *owner) isLoan() bool { return strings.HasSuffix(o.name, loan) }

// pauseLoans stops all loans for as long as the one that is ending has left another owner without a
// slot. Other work therefore has half of the time, however many retries hang. The caller holds mu.
func (s *Slots) pauseLoans(lentAt time.Time) {
	var pause time.Duration
	for _, o := range s.owners {
		if o.held == 0 && len(o.waiting) > 0 && !o.isLoan() {
			pause = max(pause, min(time.Since(o.waiting[0].since), time.Since(o.ends[1])))
		}
	}
	s.loanPauses++
	time.AfterFunc(min(pause, time.Since(lentAt)), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.loanPauses--
		s.grant()
	})
}
