package simulator

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// queueLog has the positions of a memoryQueue that can lose its last messages.
type queueLog struct {
	mu       sync.Mutex
	length   uint64
	doomed   bool // new messages are acknowledged, but never reach the queue
	unsynced []uint64
	lost     []uint64
	restarts uint64
}

func (l *queueLog) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// losingClient is a queueClient that gives positions.
type losingClient struct{ queueClient }

func (c losingClient) Publisher(context.Context, transport.Topology) (outbox.Publisher, error) {
	return c, nil
}

func (c losingClient) Publish(ctx context.Context, m *outbox.Message) error {
	if err := outbox.ConfirmPositions(ctx, nil); err != nil {
		return err
	}
	l := &c.w.queueLog
	var offset uint64
	err := c.call("Publish", func() {
		l.change(func() {
			l.length++
			if offset = l.length; l.doomed {
				l.unsynced = append(l.unsynced, offset)
			} else {
				c.w.queue.add(copyOf(m))
			}
		})
	})
	if err == nil {
		outbox.RecordPosition(ctx, m, outbox.BrokerPosition{Offset: offset})
	}
	return err
}

func (c losingClient) Connections(string) (n uint64) {
	c.w.queueLog.change(func() { n = 1 + c.w.queueLog.restarts })
	return n
}

func (c losingClient) ReadBack(_ context.Context, _ string, at []outbox.BrokerPosition) []error {
	errs, l := make([]error, len(at)), &c.w.queueLog
	err := c.call("ReadBack", func() {
		l.change(func() {
			for n := range at {
				if slices.Contains(l.lost, at[n].Offset) {
					errs[n] = outbox.ErrPositionLost
				}
			}
		})
	})
	if err != nil {
		return slices.Repeat([]error{outbox.Unreachable(err)}, len(at))
	}
	return errs
}

// lostTail has a broker that loses three events, and a process that then merges old positions.
func lostTail(w *trial) {
	l := &w.queueLog
	w.publish("a1")
	w.await("a1")
	w.awaitRows(0, "outbox")

	l.change(func() { l.doomed = true })
	w.publish("a2 b1 a3")
	w.awaitRows(0, "outbox")
	l.change(func() { l.doomed, l.lost, l.restarts = false, l.unsynced, 1 })
	w.publish("a4")
	w.await("a2", "b1", "a3", "a4")

	for _, label := range []string{"a5", "a6"} {
		simulate.Pass(time.Minute)
		w.publish(label)
		w.await(label)
	}
	w.restart()
	simulate.Pass(tick)
}
