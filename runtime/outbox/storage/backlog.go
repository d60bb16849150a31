package storage

import (
	"slices"
	"time"
)

// CountBacklogParams are the parameters of Store.CountBacklog.
type CountBacklogParams struct {
	Limit int // caps each count, to keep counting cheap
}

// CountBacklogResult is the result of Store.CountBacklog, for the whole outbox.
type CountBacklogResult struct {
	Pending     int           // committed and not yet published, or Limit if there are more
	Oldest      time.Duration // the age of the oldest event counted
	DeadLetters int           // or Limit if there are more
	Delayed     int           // not due yet, or Limit if there are more
	// Topics lists the topics that have pending events or dead letters. It is nil if the store does
	// not count by topic.
	Topics []TopicBacklog
}

// TopicBacklog is the part of a backlog that belongs to one topic.
type TopicBacklog struct {
	Topic       string
	Pending     int           // includes events awaiting a retry
	Retrying    int           // pending, and waiting for another attempt
	Oldest      time.Duration // the age of the oldest pending event
	DeadLetters int
	Delayed     int
}

// Add adds counts for a topic. It may be called several times for the same topic.
func (r *CountBacklogResult) Add(part TopicBacklog) {
	r.Pending += part.Pending
	r.Oldest = max(r.Oldest, part.Oldest)
	r.DeadLetters += part.DeadLetters
	r.Delayed += part.Delayed
	at := slices.IndexFunc(r.Topics, func(t TopicBacklog) bool { return t.Topic == part.Topic })
	if at < 0 {
		r.Topics = append(r.Topics, part)
		return
	}
	t := &r.Topics[at]
	t.Pending += part.Pending
	t.Retrying += part.Retrying
	t.Oldest = max(t.Oldest, part.Oldest)
	t.DeadLetters += part.DeadLetters
	t.Delayed += part.Delayed
}
