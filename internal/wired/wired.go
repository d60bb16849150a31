// Package wired has the type with which the simulator wraps a transport's publisher.
package wired

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// ClosingPublisher has the optional methods of the publishers of Kafka and RabbitMQ.
type ClosingPublisher interface {
	outbox.BatchPublisher
	outbox.SizeLimiter
	outbox.DurabilityChecker
	CheckTopic(ctx context.Context, topic string) error
	Close()
}
