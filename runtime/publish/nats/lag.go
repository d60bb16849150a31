package outboxnats

import (
	"context"
	"slices"
	"time"
)

// Lag returns the number of messages that the slowest partition has not acknowledged, whichever
// replica owns it.
func (s *OrderedSubscriber) Lag(ctx context.Context) (lag int64, err error) {
	for _, partition := range s.partitions {
		n, err := partition.Lag(ctx)
		if err != nil {
			return 0, markCredentials(s.conn, explainBuffer(err))
		}
		lag = max(lag, n) // every partition reads all messages
	}
	return lag, nil
}

// Lag returns the number of messages that the durable consumer has not acknowledged. The server
// counts a message shortly after storing it, so the result can omit one that has just arrived.
func (s *source) Lag(ctx context.Context) (int64, error) {
	began := time.Now()
	info, err := s.info(ctx)
	if err != nil {
		return 0, err
	}
	acknowledged, end := int64(info.AckFloor.Stream), int64(info.Delivered.Stream)
	if info.NumAckPending == 0 {
		acknowledged = end
	}
	if info.NumPending > 0 { // the server does not say where the undelivered messages end
		end = -1
	}
	s.progress.Observe(began, acknowledged, end)
	return int64(info.NumPending) + int64(info.NumAckPending), nil
}

// CaughtUp implements broker.Progressing.
func (all *subscribers) CaughtUp() time.Time {
	var times []time.Time
	for _, s := range all.byTopic {
		for _, partition := range s.partitions {
			times = append(times, partition.progress.CaughtUp())
		}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
