package survey

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Consumer is the state of a consumer across all processes.
type Consumer struct {
	Name          string
	Seen          Presence
	Subscription       // of the live replicas together; Paused is the operator's setting
	Elsewhere     bool // only other stores record the pause
	Replicas      int
	Unpaused      int // the replicas that have not reported a pause
	Waiting, Dead Rows
	Retrying      int // the waiting messages that have failed
	Blocking      int
	Replays       []PendingReplay

	running time.Duration // the age of the longest slow attempt
	silent  string        // the name of a process that ran the consumer and has stopped reporting
	removed bool          // this release lacks the consumer, and no process reports that it runs it
}

func (r *Reader) readConsumers(
	ctx context.Context, s *Survey, store inbox.Operator, limit int,
) error {
	// A consumer that has left the catalogue may still have messages.
	names := r.ConsumerNames()
	stored, err := store.CountDeadMessages(ctx,
		inbox.CountDeadMessagesParams{Filter: inbox.Filter{State: inbox.StateAny}, Limit: limit})
	if errors.Is(err, storage.ErrUnsupported) {
		return nil
	} else if err != nil {
		return err
	}
	for _, n := range stored.Counts {
		names = append(names, n.Consumer)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c := Consumer{Name: name}
		if w := r.consumers[name]; w != nil {
			c.Seen.Known = true
			c.Seen.Ago, c.Seen.Ever, err = w.LastSeen(ctx)
			if err == nil {
				c.Paused, err = w.Paused(ctx)
			}
		}
		if err == nil && len(stored.Counts) > 0 {
			err = c.readMessages(ctx, store, s.Now, limit)
		}
		if err == nil && c.Waiting.Count > 0 {
			err = c.addFirstAttempts(ctx, store, s.Processes)
		}
		if err != nil {
			return err
		}
		if c.addReports(s.Processes); !c.Paused {
			c.addPauses(PausesOf(ctx))
		}
		_, known := r.consumers[name]
		c.removed = r.declares && !known && c.Replicas == 0
		s.Consumers = append(s.Consumers, c)
	}
	return nil
}

func (c *Consumer) readMessages(
	ctx context.Context, store inbox.Operator, now time.Time, limit int,
) error {
	f := inbox.Filter{Consumer: c.Name}
	r, err := store.CountDeadMessages(ctx, inbox.CountDeadMessagesParams{Filter: f, Limit: limit})
	for _, n := range r.Counts {
		c.Dead.Count, c.Blocking = c.Dead.Count+n.Messages, c.Blocking+n.Blocking
		c.Dead.Oldest = max(c.Dead.Oldest, now.Sub(n.Oldest))
	}
	if err == nil && c.Dead.Count > 0 {
		c.Dead.Error, err = firstError(ctx, store, f)
	}
	if err == nil && c.Dead.Count > 0 {
		c.Replays, err = pendingReplays(ctx, store, c.Name)
	}
	if err != nil {
		return err
	}
	f.State = inbox.StateWaiting
	r, err = store.CountDeadMessages(ctx, inbox.CountDeadMessagesParams{Filter: f, Limit: limit})
	for _, n := range r.Counts {
		c.Retrying += n.Retrying
		if c.Waiting.Count += n.Waiting; n.Waiting > 0 { // older stores ignore the state
			c.Waiting.Oldest = max(c.Waiting.Oldest, now.Sub(n.Oldest))
		}
	}
	if c.Waiting.Count == 0 {
		return err
	}
	c.Waiting.Error, err = firstError(ctx, store, f)
	return err
}

func firstError(ctx context.Context, store inbox.Operator, f inbox.Filter) (string, error) {
	first, err := store.ListDeadMessages(ctx, inbox.ListDeadMessagesParams{Filter: f, Limit: 1})
	if len(first.Messages) == 0 {
		return "", err
	}
	return messageError(&first.Messages[0]), err
}

// addReports takes the latest lag. The consumer is stalled only if all its replicas are.
func (c *Consumer) addReports(all []Process) {
	newest := time.Duration(math.MaxInt64)
	for _, p := range all {
		s := p.Consumers[c.Name]
		if s == nil {
			continue
		}
		c.Seen.saw(p.Ago)
		if p.State() == "silent" && p.Ago <= c.Seen.Ago+patience {
			c.silent = p.Name
		}
		if p.State() != "running" {
			continue
		}
		for _, a := range p.Running {
			if a.Consumer == c.Name && isSlow(a) {
				c.running = max(c.running, a.Age)
			}
		}
		c.Unstored = max(c.Unstored, s.Unstored)
		c.Undecoded, c.Pushed = c.Undecoded || s.Undecoded, c.Pushed || s.Pushed
		if !s.Paused {
			c.Unpaused++
		}
		if c.Replicas++; !s.Connected {
			continue
		}
		if !c.Connected || s.Stalled < c.Stalled {
			c.Stalled = s.Stalled
		}
		c.Connected, c.Failing = true, c.Failing || s.Failing
		if p.Ago < newest {
			newest, c.Lag = p.Ago, s.Lag
		}
	}
}
