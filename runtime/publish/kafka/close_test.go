package outboxkafka

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// lateLeave forces an order that Close rarely produces by itself: its last poll returns something,
// which blocks rebalances, and only then does the goroutine that leaves the group start.
type lateLeave struct{ ended context.Context }

func (l lateLeave) OnClientClosed(client *kgo.Client) {
	client.PollFetches(l.ended)
	client.LeaveGroup()
}

type ignoring struct{}

func (ignoring) Handle(context.Context, *outbox.Message) (inbox.Outcome, error) {
	return inbox.OutcomeIgnored, nil
}

// synctest fails the test if a goroutine is still blocked when it ends.
func TestRunLeavesNoGoroutineOfTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		refuse := func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("this test has no broker")
		}
		s, err := newSubscriber([]kgo.Opt{
			kgo.Dialer(refuse), kgo.ConsumerGroup("stock"), kgo.ConsumeTopics("orders"),
			kgo.WithHooks(lateLeave{ended}),
		}, ignoring{}, subscribe.Config{})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Run(ended); err != nil {
			t.Fatal(err)
		}
	})
}
