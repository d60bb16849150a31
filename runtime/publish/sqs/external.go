package outboxsqs

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outboxgen/outboxgen/runtime/inbox"
)

func isFIFO(name string) bool { return strings.HasSuffix(name, ".fifo") }

func (q queue) isStandard() bool { return !isFIFO(aws.ToString(q.url)) }

// checkKind refuses a standard queue unless all its topics are external. A handler, if it is known,
// must declare no key on them.
func checkKind(c queueConfig, handler inbox.Handler) error {
	isOwn := func(topic string) bool { return !slices.Contains(c.External, topic) }
	if isFIFO(c.Name) || len(c.Topics) == 0 || slices.ContainsFunc(c.Topics, isOwn) {
		return checkFIFO(c.Name)
	}
	for _, f := range formatsOf(handler) {
		if slices.Contains(c.Topics, f.Topic) && (len(f.Key) > 0 || !f.External) {
			return refusalf("%q does not end in .fifo, so it cannot keep the order of %s; "+
				"use a FIFO queue, or an external event without a key", c.Name, f.Event)
		}
	}
	return nil
}

// withExternal adds the topics on which a handler has external events to c.External.
func withExternal(c queueConfig, handler inbox.Handler) queueConfig {
	for _, f := range formatsOf(handler) {
		if f.External && !slices.Contains(c.External, f.Topic) {
			c.External = append(slices.Clip(c.External), f.Topic)
		}
	}
	return c
}

func formatsOf(handler inbox.Handler) []inbox.Format {
	if m, ok := handler.(inbox.Maintained); ok {
		return m.Config().Formats
	}
	return nil
}

// topicOfARN returns the queue's topic that an SNS envelope names, or "". Another system's SNS
// topic may be a standard one, or in another account, so a name that fits only one topic will do.
func (a Account) topicOfARN(arn string, topics []string) string {
	var named []string
	name := strings.TrimSuffix(arn[strings.LastIndex(arn, ":")+1:], ".fifo")
	for _, topic := range topics {
		if a.Destination != nil && a.Destination(topic) == arn {
			return topic
		}
		if topic == arn || topic == name || Name(topic) == name+".fifo" {
			named = append(named, topic)
		}
	}
	if len(named) != 1 {
		return ""
	}
	return named[0]
}
