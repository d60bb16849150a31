package outboxnats

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

// rereading is a range of messages that the durable will not deliver, because it has delivered lost
// ones with their sequences. The reader takes them from the stream by sequence. Moving the durable
// back would need a recent server and a further right.
type rereading struct {
	next, last uint64
	previous   mark // of the last message that was read
}

// reread buffers up to n messages of the range, and reports whether it found any. The range can
// extend beyond the stream's end, and then lasts until further messages have filled it.
func (r *reader) reread(ctx context.Context, n int) (found bool, _ error) {
	stream, err := r.streamInfo(ctx)
	if err != nil {
		return false, err
	}
	filter := ">"
	if len(r.filters) == 1 {
		filter = r.filters[0]
	}

	at := r.rereading
	for end := min(at.last, stream.State.LastSeq); n > 0 && at.next <= end; n-- {
		msg, err := r.nextStored(ctx, at.next, filter)
		switch {
		case errors.Is(err, errUnreadable):
			r.reportSkipped(ctx, at.next, at.last)
			at.next = at.last + 1
		case err != nil:
			return found, err
		case msg == nil || msg.Sequence > end:
			at.next = end + 1
		default:
			at.next, at.previous, found = msg.Sequence+1, markAt(msg.Sequence, msg.Time), true
			r.bufferReread(msg)
		}
	}

	r.position.pass(at.next - 1)
	r.position.noteReread(at.previous)
	if at.next > at.last {
		r.rereading = nil
	}
	return found, nil
}

func (s *source) reportSkipped(ctx context.Context, from, to uint64) {
	const cause = "the durable may have skipped messages after a restart of the server"
	s.log.ErrorContext(ctx, "outboxnats: "+cause+"; allow the user $JS.API.STREAM.MSG.GET.>",
		"durable", s.name, "from", from, "to", to)
	env.From(ctx).ReportLoss(strings.Join(s.filters, ", "), cause)
}

func (r *reader) bufferReread(msg *jetstream.RawStreamMsg) {
	isWanted := len(uncovered(r.filters, []string{msg.Subject})) == 0
	if isWanted && r.buffer[msg.Sequence] == nil {
		r.position.receive(msg.Sequence)
		r.buffer[msg.Sequence] = stored{msg, r.stream, 1, &r.returned}
	}
}

// returned has the reread messages that have failed. The server does not redeliver those.
type returned struct {
	mu       sync.Mutex
	messages []stored
}

func (r *returned) add(msg stored) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.messages = append(r.messages, msg)
}

// bufferReturned buffers the returned messages whose retries are due.
func (r *reader) bufferReturned() {
	r.returned.mu.Lock()
	defer r.returned.mu.Unlock()
	r.returned.messages = slices.DeleteFunc(r.returned.messages, func(s stored) bool {
		isDue := r.remainingDelay(s.msg.Sequence) <= 0
		if isDue {
			r.buffer[s.msg.Sequence] = s
		}
		return isDue
	})
}

// stored is a message that was read by sequence. Its reader applies the delay of a retry.
type stored struct {
	msg      *jetstream.RawStreamMsg
	stream   string
	attempt  uint64
	returned *returned
}

func (s stored) Subject() string      { return s.msg.Subject }
func (s stored) Headers() nats.Header { return s.msg.Header }
func (s stored) Data() []byte         { return s.msg.Data }
func (s stored) Ack() error           { return nil }
func (s stored) InProgress() error    { return nil }
func (s stored) Term() error          { return nil }
func (s stored) Nak() error           { return s.NakWithDelay(0) }

func (s stored) NakWithDelay(time.Duration) error {
	s.attempt++
	s.returned.add(s)
	return nil
}

func (s stored) Metadata() (*jetstream.MsgMetadata, error) {
	return &jetstream.MsgMetadata{
		Sequence: jetstream.SequencePair{Stream: s.msg.Sequence}, NumDelivered: s.attempt,
		Timestamp: s.msg.Time, Stream: s.stream,
	}, nil
}
