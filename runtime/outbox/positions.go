package outbox

import (
	"context"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/outbox/internal/checkpoint"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/tail"
)

// PositionReader is implemented by publishers whose broker keeps a log, and can lose its end. The
// relay stores the positions of its latest events, and has them read back. If the broker has lost
// one, the relay holds the topic, and first publishes the retained events again.
//
// Such a publisher also calls [ConfirmPositions] before it writes, and [RecordPosition] after each
// acknowledgement. A Publisher that wraps it must forward these methods and the context.
type PositionReader interface {
	// Connections returns a positive number that rises whenever the publisher opens a connection,
	// or otherwise learns that the topic's broker may have been down. It must not block.
	Connections(topic string) uint64

	// ReadBack returns errs[i] for at[i], which may be empty. The error is nil if the message is
	// there, or if retention, compaction, a purge or a deletion has removed it. Otherwise it wraps
	//
	//   - ErrPositionLost if the position is beyond the log's end, or has another message;
	//   - ErrTopicReplaced if that is because the stream or topic was created again;
	//   - ErrPositionRemoved if it was removed, but could later be mistaken for a lost one. The
	//     relay then forgets the position;
	//   - ErrReadDenied if the user may not read the message;
	//   - ErrUnreachable if the partition is unavailable, so that a publish would fail too;
	//   - none of these after any other failure, which does not delay publishing.
	ReadBack(ctx context.Context, topic string, at []BrokerPosition) (errs []error)
}

// These are results of PositionReader.ReadBack.
var (
	ErrPositionLost    = tail.ErrLost
	ErrTopicReplaced   = tail.ErrReplaced
	ErrPositionRemoved = tail.ErrRemoved
	ErrReadDenied      = tail.ErrDenied
)

// BrokerPosition says where a broker has stored a message. The relay stores it, so a transport must
// understand the positions of its earlier releases, and return nil for those of other transports.
type BrokerPosition struct {
	// Log has what the transport needs to recognise the stream or topic, such as its id.
	Log       string
	Partition int32
	// Offset, and then Index, give the order of a partition's messages.
	Offset, Index uint64
	// Checksum is that of the message's id, because a lost position can be used again.
	Checksum uint32
}

// ConfirmPositions returns nil if the publish that has ctx may write its messages. A publisher
// calls it once it has the connection, and again before it writes on another, so that a key's later
// event cannot pass one that the broker has lost. It may wait for a call of ReadBack.
//
// If only some partitions are unavailable, it returns an error if concerns is true of one of them.
// A nil function stands for all partitions. The error wraps ErrUnreachable, or is ctx.Err().
// Outside a relay, it returns nil.
func ConfirmPositions(ctx context.Context, concerns func(partition int32) bool) error {
	p, _ := ctx.Value(placingKey{}).(*placing)
	if p == nil {
		return nil
	}
	if concerns == nil {
		concerns = func(int32) bool { return true }
	}
	err := p.ticket.Confirm(ctx, concerns)
	if err == nil || err == ctx.Err() {
		return err
	}
	return Unreachable(err)
}

// RecordPosition tells the relay where the broker has stored m, which belongs to the publish that
// has ctx. It reads only the message's ID, Version and Key. Outside a relay, it does nothing.
func RecordPosition(ctx context.Context, m *Message, at BrokerPosition) {
	p, _ := ctx.Value(placingKey{}).(*placing)
	if p == nil {
		return
	}
	if shard, found := p.shards()[rowKey{m.ID, m.Version, m.Key}]; found {
		p.ticket.Record(shard, checkpoint.Position(at))
	}
}

type placingKey struct{}

// placing connects the publisher's calls with the relay's attempt.
type placing struct {
	ticket *tail.Ticket
	shards func() map[rowKey]int32 // made on demand, since a router's publisher may record nothing
}

// rowKey finds the row of a message that a codec may have copied.
type rowKey struct {
	id      ID
	version int32
	key     string
}

// withTicket returns the context for an attempt to publish events. The ticket may be nil.
func (s *sessionState) withTicket(
	ctx context.Context, ticket *tail.Ticket, events []*ledger.Event,
) context.Context {
	if ticket == nil {
		return ctx
	}
	return context.WithValue(ctx, placingKey{}, &placing{ticket, sync.OnceValue(
		func() map[rowKey]int32 {
			shards := make(map[rowKey]int32, len(events))
			for _, e := range events {
				m := eventOf(e.Item)
				shards[rowKey{s.publishedID(m.ID), m.Version, m.Key}] = e.Shard
			}
			return shards
		})})
}
