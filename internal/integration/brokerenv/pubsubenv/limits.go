package pubsubenv

import (
	"strings"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// maxBytes limits a publish request and the answer to a pull.
const maxBytes = 10_000_000

// checkLimits refuses a request that exceeds the limits in Google's documentation.
func checkLimits(request any) error {
	isValid := true
	switch r := request.(type) {
	case *pubsubpb.AcknowledgeRequest, *pubsubpb.ModifyAckDeadlineRequest:
		isValid = proto.Size(r.(proto.Message)) <= 512_000
	case *pubsubpb.PullRequest:
		isValid = r.MaxMessages > 0
	case *pubsubpb.PublishRequest:
		isValid = len(r.Messages) > 0 && len(r.Messages) <= 1000 && proto.Size(r) <= maxBytes
		for _, m := range r.Messages {
			isValid = isValid && isValidMessage(m) && m.OrderingKey == r.Messages[0].OrderingKey
		}
	}
	if !isValid {
		return status.Error(codes.InvalidArgument, "the request exceeds a limit of Pub/Sub")
	}
	return nil
}

func isValidMessage(m *pubsubpb.PubsubMessage) bool {
	for name, value := range m.Attributes {
		if name == "" || len(name) > 256 || len(value) > 1024 ||
			strings.HasPrefix(name, "goog") && !strings.HasPrefix(name, "googclient_") {
			return false
		}
	}
	return len(m.Attributes) <= 100 && len(m.OrderingKey) <= 1024 &&
		len(m.Data)+len(m.Attributes) > 0
}
