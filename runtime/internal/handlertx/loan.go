package handlertx

import (
	"strings"
	"time"
)

// loan ends the name under which a consumer's retries borrow a slot.
const loan = " (loan)" + retries

// OnLoan returns the options of a retry that borrows a slot beyond the retries' share. A consumer
// borrows one at a time. It may be the last slot, so the caller must cancel a slow handler.
// The store calls declined if it uses the share after all, because the share has room or because
// the store has only one slot.
func OnLoan(o Options, declined func(canLend bool)) Options {
	o.Retry, o.suffix, o.declined = false, loan, declined
	return o
}

// DecideLoan returns the options with which a transaction takes its slot. s may be nil.
func (s *Slots) DecideLoan(o Options) Options {
	if o.declined == nil {
		return o
	}
	if canLend := s != nil && s.size() > 1; !canLend || !s.Busy(o.Owner+retries) {
		o.declined(canLend)
		o.Retry = true
	}
	o.declined = nil
	return o
}

func (o *owner) isLoan() bool { return strings.HasSuffix(o.name, loan) }

// pauseLoans stops all loans for as long as the one that is ending has left another owner without a
// slot. Other work therefore has half of the time, however many retries hang. The caller holds mu.
func (s *Slots) pauseLoans(lentAt time.Time) {
	var pause time.Duration
	for _, o := range s.owners {
		if (o.held == 0 || o.name == "") && !o.askedAt.IsZero() && !o.isLoan() {
			pause = max(pause, min(time.Since(o.askedAt), time.Since(lentAt)))
		}
		if len(o.waiting) == 0 { // its waiters have given up, so later loans do not delay it
			o.askedAt = time.Time{}
		}
	}
	if pause == 0 {
		return
	}
	s.loanPauses++
	time.AfterFunc(pause, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.loanPauses--
		s.grant()
	})
}
