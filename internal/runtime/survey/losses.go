package survey

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/presence"
)

// lossLife is how long a loss is reported, as on Redis.
const lossLife = 24 * time.Hour

// Loss says that a broker has removed messages before a consumer handled them. It is stored.
type Loss struct {
	Consumer string    `json:"consumer"` // "" if the relay has found the loss
	Topic    string    `json:"topic"`
	Cause    string    `json:"cause"`
	At       time.Time `json:"at"` // when it was last found
	// These are the fields of an env.RelayLoss.
	Remedy string    `json:"remedy,omitzero"`
	Since  time.Time `json:"since,omitzero"`
	Until  time.Time `json:"until,omitzero"`
}

// String describes the loss and its remedy.
func (l Loss) String() string {
	if l.Consumer == "" {
		loss := env.RelayLoss{Cause: l.Cause, Remedy: l.Remedy, Since: l.Since, Until: l.Until}
		return fmt.Sprintf("topic %s: %s (found at %s)",
			l.Topic, loss, l.At.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("consumer %s: topic %s: %s (found at %s), so events may be lost; republish "+
		"them with the producer's command events replay",
		l.Consumer, l.Topic, l.Cause, l.At.UTC().Format(time.RFC3339))
}

func (l Loss) isOver(now time.Time) bool { return now.Sub(l.At) > lossLife }

// withLoss adds a loss to a list, which keeps only the latest of each consumer and topic. A loss
// that names a period is kept apart from one that does not, and covers the earlier periods.
func withLoss(all []Loss, l Loss) []Loss {
	n := slices.IndexFunc(all, func(other Loss) bool {
		return other.Consumer == l.Consumer && other.Topic == l.Topic &&
			other.Since.IsZero() == l.Since.IsZero()
	})
	if n < 0 {
		return append(all, l)
	}

	since := slices.MinFunc([]time.Time{all[n].Since, l.Since}, time.Time.Compare)
	until := slices.MaxFunc([]time.Time{all[n].Until, l.Until}, time.Time.Compare)
	if l.At.After(all[n].At) {
		all[n] = l
	}
	all[n].Since, all[n].Until = since, until
	return all
}

// AddLoss adds a loss to the report, unless it is too old. It does nothing if r is nil.
func (r *Reporter) AddLoss(l Loss) {
	if r == nil || l.isOver(time.Now()) {
		return
	}

	// A consumer that stays behind finds a loss again and again, and each would cause a check.
	var isNew bool
	r.UpdateProcess(func(p *Process) {
		before := len(p.Losses)
		p.Losses = withLoss(p.Losses, l)
		isNew = len(p.Losses) > before
	})
	if isNew && r.OnLoss != nil {
		r.OnLoss()
	}
}

// Losses returns the losses of the last day. It returns none if r is nil.
func (r *Reporter) Losses() (all []Loss) {
	r.UpdateProcess(func(p *Process) {
		p.Losses = slices.DeleteFunc(p.Losses, func(l Loss) bool { return l.isOver(time.Now()) })
		all = slices.Clone(p.Losses)
	})
	return all
}

// inheritLosses copies the losses in other processes' reports. A loss is found only once, so a
// deploy would otherwise end its alert.
func (r *Reporter) inheritLosses(ctx context.Context) error {
	rows, err := presence.Reports(ctx, r.store)
	for _, row := range rows {
		var other Process
		if json.Unmarshal([]byte(row.Report), &other) != nil {
			continue
		}
		for _, l := range other.Losses {
			r.AddLoss(l)
		}
	}
	return err
}

// lossProblems includes the reports of stopped processes, such as that of run --once.
func (s *Survey) lossProblems() (all []Problem) {
	var losses []Loss
	for _, p := range s.Processes {
		for _, l := range p.Losses {
			if !l.isOver(s.Now) {
				losses = withLoss(losses, l)
			}
		}
	}
	for _, l := range losses {
		all = append(all, Problem{
			Kind: LostMessages, Subject: "broker", Reason: l.String(), Command: "verify",
		})
	}
	return all
}
