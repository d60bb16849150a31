package outboxredis

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
)

// replicasKey has the most replicas that a stream's server has had. INFO lists only the connected
// replicas, but a failover can promote one that is cut off.
func replicasKey(stream string) string { return subject{stream: stream}.key(":replicas") }

// onlineReplica matches a line of INFO. A replica that is still loading cannot confirm an event.
var onlineReplica = regexp.MustCompile(`(?m)^slave\d+:.*\bstate=online\b`)

// requiredReplicas returns how many replicas must confirm a stream's events. If remember is set, it
// also records a higher number than before. A server that refuses INFO counts as having none.
func (s *server) requiredReplicas(
	ctx context.Context, stream string, config TransportConfig, remember bool,
) (int, error) {
	if config.Replicas > 0 || config.AcceptLoss {
		return config.Replicas, nil
	}
	return s.call(ctx, func(c *client) (int, error) {
		primary, err := c.primaryOf(ctx, stream)
		if err != nil {
			return 0, err
		}
		info, stored := primary.Info(ctx, "replication"), c.Get(ctx, replicasKey(stream))
		for _, err := range []error{info.Err(), stored.Err()} {
			if isFailure(err) && !isRefusal(err) {
				return 0, err
			}
		}

		online := len(onlineReplica.FindAllString(info.Val(), -1))
		most, _ := strconv.Atoi(stored.Val())
		if remember && online > most {
			// If this fails, as on a full server, the next call repeats it.
			c.Set(ctx, replicasKey(stream), online, 0)
		}
		return max(online, most), nil
	})
}

// replicasRemedy says what to do if too few replicas confirm a stream's events.
func replicasRemedy(stream string, config TransportConfig) string {
	if config.Replicas > 0 {
		return "start the replicas, or lower " + replicasVariable
	}
	return broker.OrAccept("start the replicas, or delete the key "+replicasKey(stream)+
		" if one was removed for good", acceptVariable)
}

// replicaCount is a result of requiredReplicas.
type replicaCount struct {
	n  int
	at time.Time
}

// requiredReplicas asks the server at most once a second for each topic.
func (p *publisher) requiredReplicas(ctx context.Context, topic string) (int, error) {
	cached, _ := p.replicas.Load(topic)
	if last, ok := cached.(replicaCount); ok && time.Since(last.at) < time.Second {
		return last.n, nil
	}

	n, err := p.server.requiredReplicas(ctx, topic, p.config, true)
	if err == nil {
		p.replicas.Store(topic, replicaCount{n, time.Now()})
	}
	return n, err
}

// waitCommand returns a WAIT that ends before ctx does, so that the error can name the cause.
func waitCommand(ctx context.Context, replicas int) []any {
	timeout := 2 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	return []any{"wait", replicas, max(1, timeout.Milliseconds())} // 0 would wait for ever
}

// confirm returns an error unless a WAIT has found enough replicas, and remembers the answer.
func (p *publisher) confirm(topic string, replicas int, wait *redis.Cmd) error {
	confirmed, err := wait.Int()
	p.lacksReplicas.Store(topic, confirmed < replicas)
	switch {
	case isRefusal(err):
		return errors.New(withoutArguments(err).Error() + "; " +
			broker.OrAccept("allow WAIT, with which replicas confirm events", acceptVariable))
	case err == nil && confirmed < replicas:
		return errors.New("too few replicas have confirmed the events; " +
			replicasRemedy(topic, p.config))
	}
	return err
}
