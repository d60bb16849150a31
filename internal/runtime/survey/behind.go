package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
)

// Delay explains why a consumer may still receive old messages. It is zero if it cannot.
type Delay struct {
	Reason  string
	Passing bool // further reports may soon end the delay
	Unknown bool // nothing shows that the consumer is behind, but it cannot confirm the opposite
}

const (
	// firstReport covers the time between the start of a process and its first report.
	firstReport = 2 * time.Second
	// stalledLag is the time without progress after which a consumer is not waited for.
	stalledLag = 15 * time.Second
)

// Delay reports whether a consumer may still receive a message that was published before a time.
// It relies on the processes' reports, so a consumer that nothing reports on counts as delayed.
func (r *Reader) Delay(ctx context.Context, consumer string, before time.Time) (Delay, error) {
	w := r.consumers[consumer]
	if w == nil {
		return Delay{Reason: "the store does not declare it"}, nil
	}
	if paused, err := w.Paused(ctx); err != nil || paused || r.ServicePauses().Consumers[consumer] {
		return Delay{Reason: "it is paused"}, err
	}
	age := time.Since(before)
	processes, err := r.Processes(ctx)
	if err != nil {
		return Delay{}, err
	}
	processes = slices.DeleteFunc(processes,
		func(p Process) bool { return p.Consumers[consumer] == nil })
	var silent string
	for _, p := range processes {
		if p.State() == "silent" {
			silent = p.Name
		}
	}
	processes = slices.DeleteFunc(processes, func(p Process) bool { return p.State() != "running" })
	if len(processes) == 0 {
		d := Delay{Reason: "no process reports that it runs the consumer", Unknown: true}
		ago, seen, err := w.LastSeen(ctx)
		d.Passing = seen && ago < waitTimeout && age < firstReport
		return d, err
	}
	for _, p := range processes { // on RabbitMQ, a replica knows only its own deliveries
		if d := p.delay(consumer, age); d.Reason != "" {
			return d, nil
		}
	}
	// A replica that has lost its database cannot report, but still holds its deliveries.
	isPartial := func(p Process) bool { return p.Consumers[consumer].Partial }
	if silent != "" && slices.ContainsFunc(processes, isPartial) {
		return Delay{Reason: "process " + silent + " is silent, and may still hold messages"}, nil
	}
	return Delay{}, nil
}

func (p Process) delay(consumer string, age time.Duration) Delay {
	slow := slices.ContainsFunc(p.Running,
		func(a delivery.SlowAttempt) bool { return a.Consumer == consumer })
	switch s := p.Consumers[consumer]; {
	case s.Direct && slow:
		return Delay{Reason: "a slow handler is still running"}
	case s.Direct, s.CaughtUp != nil && p.Ago+*s.CaughtUp <= age:
		return Delay{}
	case s.Unmeasured:
		return Delay{Reason: "its transport cannot measure lag", Unknown: true}
	case !s.Connected:
		return Delay{Reason: "it is not connected to the broker", Passing: true}
	case s.Lag != nil && *s.Lag > 0:
		return Delay{Reason: fmt.Sprintf("its lag is %d", *s.Lag), Passing: s.Stalled < stalledLag}
	case s.Lag != nil && s.CaughtUp == nil && !s.Approximate:
		return Delay{Reason: "process " + p.Name + " runs an older release"}
	}
	return Delay{
		Reason: "process " + p.Name + " has not yet confirmed that it has caught up", Passing: true,
	}
}
