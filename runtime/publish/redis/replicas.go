package outboxredis

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// forgetAfter is how long a replica must be away before it no longer counts.
const forgetAfter = time.Minute

// maxLagSeconds is the longest silence of a replica that counts as online. Replicas report every
// second, but the primary lists a broken connection until repl-timeout, even beside its successor.
const maxLagSeconds = 3

// replicasKey has the number of replicas that a stream's server is known to have. INFO lists only
// the connected replicas, but a failover can promote one that is cut off. Relays of release 0.9
// wait for that many replicas, and raise the number if they see more.
func replicasKey(stream string) string { return subject{stream: stream}.key(":replicas") }

// shortageKey exists while some of the known replicas are away. It has the fewest replicas that
// have been online meanwhile, and the Unix time at which so few were first seen.
func shortageKey(stream string) string { return subject{stream: stream}.key(":shortage") }

// onlineReplica matches a line of INFO. A replica that is still loading cannot confirm an event.
// One without a port cannot be promoted: it is a tool, or a managed service's placeholder.
var onlineReplica = regexp.MustCompile(
	`(?m)^slave\d+:.*\bport=[1-9].*\bstate=online\b(?:.*\blag=(\d+))?`)

// countOnline returns the number of working replicas in a reply to INFO.
func countOnline(info string) (n int) {
	for _, match := range onlineReplica.FindAllStringSubmatch(info, -1) {
		if lag, _ := strconv.Atoi(match[1]); lag <= maxLagSeconds {
			n++
		}
	}
	return n
}

// majorityOf returns how many of a primary's replicas make a majority together with the primary.
func majorityOf(replicas int) int { return (replicas + 1) / 2 }

// replicaRecord is the content of replicasKey and shortageKey.
type replicaRecord struct {
	known  int
	fewest int
	since  int64 // 0 if no replica is away
}

// observe returns the record after some replicas were seen online. The last replica is forgotten
// only if the events are retained, because a primary that is cut off from all other servers would
// acknowledge events that a failover then discards.
func (r replicaRecord) observe(online int, now time.Time, isRetained bool) replicaRecord {
	remaining := online
	if !isRetained && r.known > 0 {
		remaining = max(online, 1)
	}

	switch {
	case remaining >= r.known:
		return replicaRecord{known: remaining}
	case r.since == 0 || remaining < r.fewest:
		return replicaRecord{known: r.known, fewest: remaining, since: now.Unix()}
	case now.Sub(time.Unix(r.since, 0)) > forgetAfter:
		return replicaRecord{known: remaining}
	}
	return r
}

// requiredReplicas returns how many replicas must confirm a stream's events. Unless the topology is
// ReadOnly, it also records which replicas it has seen.
func (s *server) requiredReplicas(
	ctx context.Context, stream string, config TransportConfig, topology transport.Topology,
) (int, error) {
	if config.Replicas > 0 || config.AcceptLoss {
		return config.Replicas, nil
	}
	return s.call(ctx, func(c *client) (int, error) {
		primary, err := c.primaryOf(ctx, stream)
		if err != nil {
			return 0, err
		}
		info := primary.Info(ctx, "replication")
		known, shortage := c.Get(ctx, replicasKey(stream)), c.Get(ctx, shortageKey(stream))
		for _, err := range []error{info.Err(), known.Err(), shortage.Err()} {
			if isFailure(err) && !isRefusal(err) {
				return 0, err
			}
		}

		var stored replicaRecord // a missing key leaves its fields 0
		stored.known, _ = strconv.Atoi(known.Val())
		_, _ = fmt.Sscan(shortage.Val(), &stored.fewest, &stored.since)
		if info.Err() != nil {
			return majorityOf(stored.known), nil
		}

		current := stored.observe(countOnline(info.Val()), time.Now(), topology.RetainsEvents)
		if current != stored && !topology.ReadOnly {
			current.save(ctx, c, stream)
		}
		return majorityOf(current.known), nil
	})
}

// save ignores errors, such as those of a full server, because the next observation repeats it.
func (r replicaRecord) save(ctx context.Context, c *client, stream string) {
	c.Set(ctx, replicasKey(stream), r.known, 0)
	if r.since == 0 {
		c.Del(ctx, shortageKey(stream))
	} else {
		c.Set(ctx, shortageKey(stream), fmt.Sprint(r.fewest, r.since), 0)
	}
}

// replicasRemedy says what to do if too few replicas confirm a stream's events.
func replicasRemedy(stream string, config TransportConfig, isRetained bool) string {
	if config.Replicas > 0 {
		return "start the replicas, or lower " + replicasVariable
	}
	if isRetained {
		return "start the replicas, or wait a minute, after which the relay continues without them"
	}
	return broker.OrAccept("start the replicas, or delete the key "+replicasKey(stream)+
		" if the last one was removed for good", acceptVariable)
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

	n, err := p.server.requiredReplicas(ctx, topic, p.config, p.topology)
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
			replicasRemedy(topic, p.config, p.topology.RetainsEvents))
	}
	return err
}
