// Package tail notices that a broker has lost the last messages that it acknowledged. It keeps the
// acknowledged positions of one relay's shards, and has them read back. It is safe for concurrent
// use.
//
// A broker loses messages only while it is down, so the marks are divided into eras. A new
// connection, a failed publish or a second without an acknowledgement begins a new era, and the
// next publish waits until the last marks of the earlier eras have been read back. A mark replaces
// only one of its own era, so a later event cannot hide a loss.
//
// topic.go has the marks, check.go reads them back, ticket.go follows a publish, saving.go writes
// checkpoints, and loss.go finds where a loss began.
package tail

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
)

// These are the results of reading a position back. Package outbox exports and describes them.
var (
	ErrLost     = errors.New("outbox: the broker has lost the message")
	ErrReplaced = errors.New("outbox: the topic was created again")
	ErrRemoved  = errors.New("outbox: the message was deleted")
	ErrDenied   = errors.New("outbox: the message may not be read back")
)

// ErrHeld is the error of a publish to a topic whose lost events have to be published first.
var ErrHeld = errors.New("the broker has lost earlier events, which are being published again")

// Config connects a Tracker to its relay. All fields are required.
type Config struct {
	// Connection and ReadBack are the methods of outbox.PositionReader.
	Connection func(topic string) uint64
	ReadBack   func(ctx context.Context, topic string, at []checkpoint.Position) []error
	// IsOutage reports whether an error of ReadBack means that a publish would fail too.
	IsOutage func(error) bool
	// Timeout limits a call of ReadBack.
	Timeout time.Duration
	// Wake is called when a topic has become lost or replaced.
	Wake func()
}

// Tracker has the topics of a relay's session.
type Tracker struct {
	config Config
	ctx    context.Context // of the checks
	checks sync.WaitGroup

	mu     sync.Mutex // also guards the topics and their tickets
	fences map[int32]int64
	topics map[string]*Topic
	serial int64 // rises with each entry, ticket and mark
	rows   int   // begun since the last call of IsCrowded that returned true
}

// New returns a tracker without shards, whose checks end with ctx.
func New(ctx context.Context, config Config) *Tracker {
	return &Tracker{
		config: config, ctx: ctx, fences: map[int32]int64{}, topics: map[string]*Topic{},
	}
}

// Wait waits for the running checks. Call it once nothing else uses the tracker.
func (r *Tracker) Wait() { r.checks.Wait() }

// Own adds shards, with the marks that their former owners have left in the stored rows.
func (r *Tracker) Own(owned []eventstore.Ownership, rows []eventstore.Checkpoint) {
	histories := checkpoint.Histories(rows)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range owned {
		r.fences[o.Shard] = o.Fence
		for name, history := range histories {
			if entries := history[o.Shard]; len(entries) > 0 {
				r.topicOf(name).inherit(entries[0])
				r.topicOf(name).lossesInARow = 0 // the shard may bring an earlier loss
			}
		}
	}
}

// Observe adds every shard that has marks in the stored rows, for a tracker that only checks them.
func (r *Tracker) Observe(rows []eventstore.Checkpoint) {
	histories := checkpoint.Histories(rows)
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, history := range histories {
		for _, entries := range history {
			r.topicOf(name).inherit(entries[0])
		}
	}
}

// Disown forgets shards that were released, unless they have been taken again.
func (r *Tracker) Disown(gone []eventstore.Ownership) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range gone {
		if !r.owns(o.Shard, o.Fence) {
			continue
		}
		delete(r.fences, o.Shard)
		for _, t := range r.topics {
			delete(t.shards, o.Shard)
		}
	}
}

// Topics returns the topics that have been inherited or published to.
func (r *Tracker) Topics() []*Topic {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.topics))
}

// The callers of the remaining methods hold mu.

func (r *Tracker) owns(shard int32, fence int64) bool {
	own, isOwned := r.fences[shard]
	return isOwned && own == fence
}

func (r *Tracker) topicOf(name string) *Topic {
	if r.topics[name] == nil {
		r.topics[name] = &Topic{Name: name, tracker: r, shards: map[int32]*shard{}, era: newEra()}
	}
	return r.topics[name]
}

func (r *Tracker) nextSerial() int64 {
	r.serial++
	return r.serial
}
