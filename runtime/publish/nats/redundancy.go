package outboxnats

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/internal/runtime/broker/report"
)

// clusterReplicas is the default number of replicas, with which a stream survives one server.
const clusterReplicas = 3

// tooManyReplicas are the errors with which a server refuses a number of replicas.
var tooManyReplicas = []error{
	&jetstream.APIError{ErrorCode: 10005}, // the cluster has too few suitable servers
	&jetstream.APIError{ErrorCode: 10047}, // no room for the copies; a single server says so first
	&jetstream.APIError{ErrorCode: 10074}, // the server is not in a cluster
	&jetstream.APIError{ErrorCode: 10120}, // the account has no tier for that number
}

// withMostReplicas calls try with the configured number of replicas. By default it calls try with
// each number from three down to least, until the server accepts one. Only the system account may
// ask for a cluster's size, and a leaf node's own cluster may not be the one with the streams.
func (t *Transport) withMostReplicas(least int, try func(replicas int) error) (err error) {
	if t.config.Replicas > 0 {
		return try(t.config.Replicas)
	}
	for replicas := clusterReplicas; replicas >= least; replicas-- {
		if err = try(replicas); !isAny(err, tooManyReplicas) {
			break
		}
	}
	return err
}

// lacksReplicas reports whether a stream has fewer replicas than configured or, by default, whether
// it is on only one server of a cluster.
func (t *Transport) lacksReplicas(stream *jetstream.StreamInfo) bool {
	if t.config.Replicas > 0 {
		return stream.Config.Replicas < t.config.Replicas
	}
	return stream.Config.Replicas == 1 && isClustered(stream)
}

// isClustered allows for a single leaf node, which names its cluster after itself.
func isClustered(stream *jetstream.StreamInfo) bool {
	c := stream.Cluster
	return c != nil && c.Name != "" && c.Name != c.Leader
}

// wasCreatedFor reports whether a stream has the name and the subject that createStream gives it.
func wasCreatedFor(topic string, c jetstream.StreamConfig) bool {
	return c.Name == validName(topic) && slices.Equal(c.Subjects, []string{topic})
}

func (t *Transport) checkReplicas(about report.Subject, topic string, s *jetstream.StreamInfo) {
	if !t.lacksReplicas(s) {
		return
	}
	fix := fmt.Sprintf("raise it to %d", max(clusterReplicas, t.config.Replicas))
	if wasCreatedFor(topic, s.Config) {
		fix = "run setup to raise it"
	}
	about.Problem(fmt.Sprintf("its stream's replica count is %d, so the loss of a server can "+
		"lose events", s.Config.Replicas), broker.OrAccept(fix, acceptVariable))
}

// raiseReplicas gives a stream that the transport has created the replicas of a new one.
func (t *Transport) raiseReplicas(ctx context.Context, topic, name string, log *slog.Logger) error {
	stream, err := t.js.Stream(ctx, name)
	if err != nil {
		return fmt.Errorf("outboxnats: stream %s: %w", name, err)
	}
	info := stream.CachedInfo()
	config := info.Config
	usesCluster := t.config.Replicas == 0 && isClustered(info) && !t.config.AcceptLoss
	if !wasCreatedFor(topic, config) || !usesCluster && config.Replicas >= t.config.Replicas {
		return nil
	}

	err = t.withMostReplicas(config.Replicas+1, func(replicas int) error {
		config.Replicas = replicas
		if _, err := t.js.UpdateStream(ctx, config); err != nil {
			return fmt.Errorf("outboxnats: give stream %s %d replicas: %w", name, replicas, err)
		}
		log.InfoContext(ctx, "outboxnats: raised a stream's replicas",
			"stream", name, "replicas", replicas)
		return nil
	})
	if usesCluster && isAny(err, tooManyReplicas) {
		if info.Config.Replicas == 1 { // which Check reports too
			log.WarnContext(ctx, "outboxnats: a stream keeps its single replica", "error", err)
		}
		return nil
	}
	return err
}
