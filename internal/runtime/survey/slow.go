package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// cancelTimeout is how long a handler may take to return after its timeout.
const cancelTimeout = 30 * time.Second

// SlowHandler is a handler that had been running for long when its process last reported.
type SlowHandler struct {
	Consumer, Process string
	Type              string
	ID                string // empty in the survey of one of several stores
	Age, Timeout      time.Duration
}

// isSlow reports whether a running attempt needs an operator's attention.
func isSlow(a delivery.SlowAttempt) bool {
	return a.Age > waitTimeout || isOverdue(a.Age, a.Timeout)
}

func isOverdue(age, timeout time.Duration) bool {
	return timeout > 0 && age-cancelTimeout > timeout
}

// SlowHandlers lists the handlers that have been running for long, longest first.
func (s *Survey) SlowHandlers() (all []SlowHandler) {
	for _, p := range s.Live() {
		for _, a := range p.Running {
			if !isSlow(a) {
				continue
			}
			h := SlowHandler{
				Consumer: a.Consumer, Process: p.Name, Type: a.Type, Age: a.Age, Timeout: a.Timeout,
			}
			// The reader may belong to one tenant, and the message to another.
			if !s.shared {
				h.ID = a.ID.String()
			}
			all = append(all, h)
		}
	}
	slices.SortStableFunc(all, func(a, b SlowHandler) int { return cmp.Compare(b.Age, a.Age) })
	return all
}

// slowHandlerProblems describes the longest running handler of each consumer in each process.
func (s *Survey) slowHandlerProblems() (all []Problem) {
	described := map[[2]string]bool{}
	for _, h := range s.SlowHandlers() {
		if key := [2]string{h.Consumer, h.Process}; !described[key] {
			described[key] = true
			all = append(all, h.problem())
		}
	}
	return all
}

func (h SlowHandler) problem() Problem {
	p := Problem{
		Kind: HandlerIsStuck, Subject: "consumer " + h.Consumer, General: true,
		Reason: fmt.Sprintf("a handler of %s has been running for %s in process %s",
			h.Type, operation.Age(h.Age), h.Process),
		Command: "consume " + h.Consumer,
	}
	switch timeout := operation.Age(h.Timeout); {
	case h.Timeout == 0:
		p.Reason += ", without a timeout; if the handler is stuck, restart that process"
	case isOverdue(h.Age, h.Timeout):
		p.Reason += ", and ignores its timeout of " + timeout + "; restart that process"
	default:
		p.Reason += "; release the lock or repair the service that the handler waits for, or " +
			"enlarge the pool if it waits for a connection. After " + timeout +
			" the attempt fails, and inbox park can then free the message's key"
		p.Kind, p.Command = HandlerIsSlow, "inbox list --waiting --consumer "+h.Consumer
	}
	return p
}

// LongestWait returns the longest wait of a message that is stored, is failing at the broker, or is
// in a slow handler.
func (c Consumer) LongestWait() time.Duration {
	return max(c.Waiting.Oldest, c.Unstored, c.running)
}

// addFirstAttempts counts the wait of stored messages from their first attempts, as far as the
// processes have reported those. An older row holds only the time when it was stored.
func (c *Consumer) addFirstAttempts(
	ctx context.Context, store consumerstore.Store, processes []Process,
) error {
	f := inboxstore.Filter{Consumer: c.Name, State: inboxstore.StateWaiting}
	waits := map[outbox.ID]time.Duration{}
	for _, p := range processes {
		for _, a := range slices.Concat(p.Running, p.SlowFailures) {
			wait := a.Age + p.Ago
			if a.Consumer == c.Name && wait > max(c.Waiting.Oldest, waits[a.ID]) {
				waits[a.ID] = wait
				f.IDs = append(f.IDs, a.ID)
			}
		}
	}
	if len(f.IDs) == 0 {
		return nil
	}
	r, err := store.ListDeadMessages(ctx,
		inboxstore.ListDeadMessagesParams{Filter: f, Limit: Limit})
	for _, d := range r.Messages {
		c.Waiting.Oldest = max(c.Waiting.Oldest, waits[d.ID])
	}
	return err
}
