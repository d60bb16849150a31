package outboxnats

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
)

const (
	// A replica declines a partition once an unknown event has waited for minStuckTimeout. The
	// timeout doubles up to maxStuckTimeout, so that a partition that no replica can handle rarely
	// moves.
	minStuckTimeout, maxStuckTimeout = 500 * time.Millisecond, 30 * time.Second
	// declineFor is how long a replica avoids a partition that it has declined.
	declineFor = 5 * time.Minute
)

// replica is one call of OrderedSubscriber.Run. It starts and stops readers as other replicas come
// and go. All its methods run on one goroutine.
type replica struct {
	*OrderedSubscriber
	id      string
	group   group
	readers map[int]*reader
	ended   chan readerResult
	// positions has those of ended readers, until their partitions move to another replica.
	positions map[int]*consumed.Position
	declined  map[int]refusal
	echoed    time.Time // when the replica last received its own heartbeat
	joined    time.Time // since when it has received them without a break
}

type readerResult struct {
	partition int
	err       error
}

// refusal records that a replica has declined a partition.
type refusal struct {
	rank    int
	at      time.Time
	timeout time.Duration // before it declines again
}

func newReplica(s *OrderedSubscriber) *replica {
	return &replica{
		OrderedSubscriber: s, id: fmt.Sprintf("%016x-%s", time.Now().UnixNano(), rand.Text()),
		group: group{}, readers: map[int]*reader{}, declined: map[int]refusal{},
		ended: make(chan readerResult), positions: map[int]*consumed.Position{},
	}
}

func (r *replica) run(ctx context.Context) error {
	heartbeats := make(chan *nats.Msg, 1024)
	sub, err := r.conn.ChanSubscribe(r.subject, heartbeats)
	if err != nil {
		return r.heartbeatError(err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	r.announce(ctx)
	for ctx.Err() == nil || len(r.readers) > 0 {
		select {
		case msg := <-heartbeats:
			r.hear(ctx, msg)
		case result := <-r.ended:
			if position, isKnown := r.readers[result.partition].position.current(); isKnown {
				r.positions[result.partition] = &position
			}
			delete(r.readers, result.partition)
			err = cmp.Or(err, result.err)
			r.announce(ctx)
		case <-ticker.C:
			if ctx.Err() == nil {
				err = r.checkConnection()
			}
			r.declineStuck(ctx)
			r.announce(ctx)
		}
		if err != nil {
			leave()
		}
	}
	r.announce(ctx)
	if flushed := r.conn.FlushTimeout(requestTimeout); flushed != nil && err == nil {
		r.log.WarnContext(ctx, "outboxnats: the last acknowledgements may not have reached the "+
			"server", "error", flushed)
	}
	return err
}

// checkConnection returns an error if heartbeats can never be exchanged.
func (r *replica) checkConnection() error {
	if r.conn.IsClosed() {
		return r.heartbeatError(nats.ErrConnectionClosed)
	}
	if err := r.conn.LastError(); time.Since(r.echoed) > replicaTimeout &&
		errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), r.subject) {
		return r.heartbeatError(err)
	}
	return nil
}

// announce publishes the replica's state. It buffers none during an outage, as it would be stale.
func (r *replica) announce(ctx context.Context) {
	h := heartbeat{
		ID: r.id, Leaving: ctx.Err() != nil, Owns: slices.Sorted(maps.Keys(r.readers)),
		Declined: map[int]int{},
	}
	for p, d := range r.declined {
		h.Declined[p] = d.rank
	}
	if data, err := json.Marshal(h); err == nil && r.conn.IsConnected() {
		_ = r.conn.Publish(r.subject, data) // the next heartbeat repeats it
	}
}

// hear records a heartbeat. The replica acts only when its own heartbeat returns, so it does not
// mistake a broken connection for the death of the others.
func (r *replica) hear(ctx context.Context, msg *nats.Msg) {
	h := heartbeat{received: time.Now()}
	if json.Unmarshal(msg.Data, &h) != nil || h.ID == "" {
		return
	}
	before, isKnown := r.group[h.ID]
	r.group[h.ID] = h
	if h.ID != r.id {
		if !isKnown || h.Leaving != before.Leaving || !slices.Equal(h.Owns, before.Owns) {
			r.announce(ctx)
		}
		return
	}
	if time.Since(r.echoed) > replicaTimeout/2 {
		r.joined = h.received
	}
	r.echoed = h.received
	r.heard.Fire()
	maps.DeleteFunc(r.group, func(_ string, h heartbeat) bool {
		return min(time.Since(h.received), time.Since(r.joined)) > replicaTimeout
	})
	if time.Since(r.joined) > heartbeatInterval/2 && ctx.Err() == nil { // the others have replied
		r.rebalance(ctx)
	}
}

// rebalance stops reading partitions that are assigned elsewhere, and starts on its own once their
// previous owners have finished.
func (r *replica) rebalance(ctx context.Context) {
	for p, owner := range r.group.assign(len(r.partitions)) {
		switch current := r.readers[p]; {
		case current != nil && owner != r.id:
			current.stop()
		case owner != r.id:
			delete(r.positions, p)
		case current == nil && owner == r.id && !r.group.isOwned(p):
			reading, stop := context.WithCancel(ctx)
			started := newReader(r.OrderedSubscriber, p, r.positions[p], stop)
			r.readers[p] = started
			r.announce(ctx)
			r.log.InfoContext(ctx, "outboxnats: reading a partition", "durable", started.name)
			go func() { r.ended <- readerResult{p, started.run(reading)} }()
		}
	}
}

// declineStuck offers partitions to the other replicas if this one cannot handle their events.
func (r *replica) declineStuck(ctx context.Context) {
	maps.DeleteFunc(r.declined, func(_ int, d refusal) bool {
		return time.Since(d.at) > declineFor
	})
	for p, current := range r.readers {
		last := r.declined[p]
		timeout := max(last.timeout, minStuckTimeout)
		if min(current.stuckFor(), time.Since(last.at)) < timeout {
			continue
		}
		r.declined[p] = refusal{r.group.nextRank(p), time.Now(), min(2*timeout, maxStuckTimeout)}
		r.log.InfoContext(ctx, "outboxnats: offering a partition to other replicas, because this "+
			"one cannot handle one of its events", "durable", current.name)
	}
}
