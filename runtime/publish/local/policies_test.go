package outboxlocal_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/delivery"
	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// failsWith returns a consumer whose error carries a policy, as the error of an inbox does.
func failsWith(policy relayed.Policy) handler {
	return func(context.Context, *outbox.Message) error {
		return struct {
			error
			delivery.Carrier
		}{errors.New("broken"), delivery.Carry(policy)}
	}
}

// Three consumers fail on an event. One of them asks more of the relay than the other two do.
func TestRelayGetsThePolicyOfEveryConsumerThatFails(t *testing.T) {
	t.Parallel()
	usual := relayed.Policy{MinDelay: time.Second, MaxDelay: time.Minute}
	demands := map[string]func(*relayed.Policy){
		"Blocks":   func(p *relayed.Policy) { p.Blocks = true },
		"HasLimit": func(p *relayed.Policy) { p.HasLimit = true },
		"Retries":  func(p *relayed.Policy) { p.Retries = true },
		"MinDelay": func(p *relayed.Policy) { p.MinDelay *= 2 },
		"MaxDelay": func(p *relayed.Policy) { p.MaxDelay *= 2 },
		"IsMixed":  func(p *relayed.Policy) { p.IsMixed = true },
	}
	members.Cover(t, members.Fields[relayed.Policy](), demands, nil)

	for field, demand := range demands {
		want := usual
		demand(&want)

		for position := range 3 {
			consumers := slices.Repeat([]handler{failsWith(usual)}, 3)
			consumers[position] = failsWith(want)

			err := newPublisher(consumers...).Publish(t.Context(), &outbox.Message{})
			if got := relayed.PolicyOf(err); got != want {
				t.Errorf("%s of consumer %d: got %+v, want %+v", field, position, got, want)
			}
		}
	}
}
