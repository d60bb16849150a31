package outboxkafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// A Transport always names a group, so only this package can leave it out.
func TestSubscriberWithoutAGroupIsRefused(t *testing.T) {
	options := []kgo.Opt{kgo.ConsumeTopics("orders")}
	_, err := newSubscriber(options, struct{ inbox.Handler }{}, subscribe.Config{})
	if err == nil || !strings.Contains(err.Error(), "needs a kgo.ConsumerGroup") {
		t.Errorf("got %v", err)
	}
}
