package outboxkafka

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// These errors end a client, so that its successor joins the group on new connections. The client
// keeps a separate connection for joining, and waits on it for as long as a rebalance may take,
// even after its other connections have timed out.
var (
	errSessionLost    = errors.New("the member has lost its session")
	errJoinUnanswered = errors.New("the request to join the group was not answered")
)

// joinCheckInterval is the time between looks at the request to join.
const joinCheckInterval = 5 * time.Second

// joinWatch is a hook that tells a slow rebalance from a silent connection.
type joinWatch struct {
	// sent is the time of the unanswered JoinGroup or SyncGroup request, or nil.
	sent atomic.Pointer[time.Time]
}

func isJoinRequest(key int16) bool {
	return kmsg.Key(key) == kmsg.JoinGroup || kmsg.Key(key) == kmsg.SyncGroup
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (w *joinWatch) OnBrokerWrite(
	_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error,
) {
	if isJoinRequest(key) && err == nil {
		now := time.Now()
		w.sent.Store(&now)
	}
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (w *joinWatch) OnBrokerRead(
	_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error,
) {
	if isJoinRequest(key) {
		w.sent.Store(nil)
	}
}

// settledStates are the states of a group in which its coordinator holds no request to join.
var settledStates = []string{"Stable", "Empty", "Dead"}

// awaitSilence returns true once a request to join is still unanswered, joinCheckInterval after the
// coordinator reported that the group is not rebalancing. It returns false when ctx ends.
func (w *joinWatch) awaitSilence(ctx context.Context, client *kgo.Client) bool {
	group, _ := client.OptValue(kgo.ConsumerGroup).(string)
	var overdue *time.Time
	for waits.Sleep(ctx, joinCheckInterval) {
		switch sent := w.sent.Load(); {
		case sent == nil:
		case sent == overdue:
			return true
		case slices.Contains(settledStates, describeGroup(ctx, client, group).State):
			overdue = sent
		}
	}
	return false
}

// leaveIfJoinIsUnanswered ends the member if the connection on which it joins is silent.
func (m *member) leaveIfJoinIsUnanswered(client *kgo.Client) {
	if m.joins.awaitSilence(m.ctx, client) {
		m.log.Warn("the request to join the group was not answered; rejoining on new connections")
		m.stop(errJoinUnanswered)
	}
}
