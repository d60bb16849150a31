package survey

import (
	"context"
	"errors"
	"fmt"
)

// Pauser is implemented by inbox.Inbox.
type Pauser interface {
	SetPaused(context.Context, bool) error
	Paused(context.Context) (bool, error)
	KeepPause(context.Context) (bool, error)
}

// Pauser returns the inbox of a consumer, or nil if the store does not declare it.
func (r *Reader) Pauser(consumer string) Pauser { return r.consumers[consumer] }

// CheckPause returns an error if the consumer cannot be paused or, unless paused is set, resumed.
func (r *Reader) CheckPause(ctx context.Context, consumer string, paused bool) error {
	if _, known := r.consumers[consumer]; !known {
		return fmt.Errorf("unknown consumer %q; choose from %v", consumer, r.ConsumerNames())
	}
	if r.Pauser(consumer) == nil {
		return fmt.Errorf("the store lacks consumer %s; run outboxgen generate", consumer)
	}
	processes, _ := r.Processes(ctx) // reports are optional
	for _, p := range processes {
		if s := p.Consumers[consumer]; paused && s != nil && s.Pushed && p.State() == "running" {
			return fmt.Errorf("consumer %s cannot be paused, because process %s would ignore "+
				"that; upgrade it, and embed the inbox in any handler that wraps it",
				consumer, p.Name)
		}
	}
	return nil
}

// PausedConsumers returns the consumers whose pause the store records. With an error, it still
// returns those that it read.
func (r *Reader) PausedConsumers(ctx context.Context) (names []string, failed error) {
	for _, name := range r.ConsumerNames() {
		if pauser := r.Pauser(name); pauser != nil {
			paused, err := pauser.Paused(ctx)
			if failed = errors.Join(failed, err); paused {
				names = append(names, name)
			}
		}
	}
	return names, failed
}

// Pauses is the pauses that a service's stores record. Any one store pauses a consumer in all.
type Pauses struct {
	Consumers map[string]bool
	Unread    int // the number of stores that did not answer in time
}

// ServicePauses returns the pauses of all stores, or none if the service has only one store.
func (r *Reader) ServicePauses() Pauses {
	if r.Service == nil {
		return Pauses{}
	}
	return r.Service.Pauses()
}

// addPauses marks a consumer that another store has paused. If some stores did not answer, the
// replicas' reports also count.
func (c *Consumer) addPauses(all Pauses) {
	c.Elsewhere = all.Consumers[c.Name] || all.Unread > 0 && c.Replicas > 0 && c.Unpaused == 0
	c.Paused = c.Elsewhere
}
