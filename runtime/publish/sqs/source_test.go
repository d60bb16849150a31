package outboxsqs

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func TestMessageGroupIsTheKeyOnlyOnAFIFOQueue(t *testing.T) {
	for name, want := range map[string]string{"uploads.fifo": "tenant", "uploads": ""} {
		s := source{subscriber: new(subscriber), queue: queue{url: &name}}
		s.config.queue.Topics = []string{"uploads"}
		d := s.deliveryOf(sqstypes.Message{
			MessageId: aws.String("1"), Body: aws.String("{}"),
			Attributes: map[string]string{"MessageGroupId": "tenant"},
		})
		if d.Message.Key != want {
			t.Errorf("%s: got the key %q, want %q", name, d.Message.Key, want)
		}
	}
}
