package outboxnats

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/internal/runtime/consumed"
	"github.com/outboxgen/outboxgen/internal/runtime/env"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

const (
	// minRestart is less than a server needs to return from a power failure. A reader that has not
	// pulled for longer may have missed that, because its connection can be to another server.
	minRestart = 2 * time.Second
	// maxUnreadable is how long a reader waits for a stream that refuses to show single messages.
	maxUnreadable = 10 * time.Second
)

// connection identifies the client's current connection. It is never 0.
func (s *source) connection() uint64 { return s.js.Conn().Stats().Reconnects + 1 }

// isInspected reports whether the stream is known to have lost nothing since the last reconnection.
func (r *reader) isInspected() bool { return r.inspected.Load() == r.connection() }

// inspectIfDue compares the reader's position with the stream. It must run before a pull, which
// moves the durable past the messages that have expired or been replaced.
func (r *reader) inspectIfDue(ctx context.Context) error {
	isRecent := time.Now().Before(r.nextInspection) && time.Since(r.pulled) < minRestart
	if isRecent && r.isInspected() {
		return nil
	}

	connection, inspect := r.connection(), r.inspect
	if r.initial == nil {
		inspect = r.begin
	}
	stream, err := inspect(ctx)
	if err != nil {
		return err
	}
	r.end = stream.State.LastSeq
	r.nextInspection = time.Now().Add(inspectionInterval(stream.Config))
	r.inspected.Store(connection)
	return nil
}

// begin is the first inspection, which compares the previous reader's position with the durable and
// the stream.
func (r *reader) begin(ctx context.Context) (*jetstream.StreamInfo, error) {
	durable, err := r.info(ctx)
	if err != nil {
		return nil, err
	}
	stream, err := r.streamInfo(ctx)
	if err != nil {
		return nil, err
	}
	previous := r.previousPosition(ctx)
	newest := markAt(stream.State.LastSeq, stream.State.LastTime)
	replaced, from, err := r.findReplaced(ctx, durable, stream.State, previous)
	if err != nil {
		return nil, err
	}

	passed := r.reportExpiredAtStart(ctx, durable, stream, previous) - 1
	if durable.NumAckPending > 0 {
		passed = min(passed, durable.AckFloor.Stream)
	}
	passed = min(max(passed+1, stream.State.FirstSeq)-1, from-1, newest.sequence)
	if from <= replaced.sequence {
		r.log.InfoContext(ctx, "outboxnats: reading messages again, because the server may have "+
			"given them the sequences of lost ones", "durable", r.name,
			"from", from, "to", replaced.sequence)
		r.rereading = &rereading{next: from, last: replaced.sequence}
	} else {
		replaced = mark{}
	}

	r.position.begin(passed, newest, replaced)
	r.initial, r.missing = durable, durable.NumAckPending
	r.delivered, r.highest = durable.Delivered.Consumer, durable.Delivered.Stream
	return stream, nil
}

// previousPosition returns the position of the partition's last reader, or nil.
func (r *reader) previousPosition(ctx context.Context) *consumed.Position {
	previous := r.previous
	stored, ok := env.From(ctx).Positions.Read(ctx)[r.positionSource]
	if ok && (previous == nil || stored.Unhandled > previous.Unhandled) {
		previous = &stored
	}
	if previous != nil && r.floor > 0 && uint64(previous.Unhandled) <= r.floor {
		return nil // another number of partitions has been used since
	}
	return previous
}

// inspect stops the reader if the stream has lost its end, and reports expired messages.
func (r *reader) inspect(ctx context.Context) (*jetstream.StreamInfo, error) {
	stream, err := r.streamInfo(ctx)
	if err != nil {
		return nil, err
	}
	newest := r.position.newestMark()
	from, err := r.firstAfter(ctx, newest, stream.State)
	if err != nil {
		return nil, err
	}
	if from <= newest.sequence {
		r.stopAfterLoss()
		return nil, ctx.Err()
	}

	r.position.see(markAt(stream.State.LastSeq, stream.State.LastTime))
	if r.isCaughtUp {
		r.reportExpired(ctx, stream)
	}
	return stream, nil
}

// stopAfterLoss ends a reader whose sequences may now belong to other messages.
func (r *reader) stopAfterLoss() {
	r.isBroken = true
	r.inspected.Store(0)
	r.stop()
	r.log.Info("outboxnats: the stream seems to have lost its last messages; restarting the "+
		"partition", "durable", r.name)
}

// findReplaced looks for messages that the durable counts as delivered, although they have only
// taken the sequences of delivered ones. They are those from the returned sequence up to the mark.
//
// A recent server moves an unreplicated durable back by itself, and then there are none.
func (r *reader) findReplaced(
	ctx context.Context, durable *jetstream.ConsumerInfo, state jetstream.StreamState,
	previous *consumed.Position,
) (delivered mark, from uint64, err error) {
	known := markAt(state.LastSeq, state.LastTime)
	if previous != nil {
		known = markOf(*previous)
	}
	delivered = mark{durable.Delivered.Stream, known.stored}
	if from, err = r.firstAfter(ctx, known, state); err != nil {
		return mark{}, 0, err
	}

	// A killed replica's position is a few seconds old, and cannot reveal a loss in those seconds.
	// The server forgets the time of the last delivery when it restarts.
	mayHaveRestarted := durable.Delivered.Last == nil || delivered.sequence > state.LastSeq
	switch {
	case durable.Delivered.Consumer == 0: // it is new, and starts where its creator wanted
	case from <= known.sequence:
		return delivered, from, nil
	case mayHaveRestarted && from <= delivered.sequence:
		return delivered, from, nil
	}
	return mark{}, state.LastSeq + 1, nil
}

// firstAfter returns the first sequence that is not, or no longer, one of the messages up to m.
func (r *reader) firstAfter(
	ctx context.Context, m mark, state jetstream.StreamState,
) (uint64, error) {
	first := min(m.sequence, state.LastSeq) + 1
	if !m.precedes(state.LastTime) {
		return first, nil
	}

	// This is a binary search by time. It tries the end first, because nothing is lost as a rule.
	low, high := max(state.FirstSeq, 1), first
	for at := high - 1; low < high; at = low + (high-low)/2 {
		msg, err := r.nextStored(ctx, at, ">")
		switch {
		case errors.Is(err, errUnreadable):
			return first, nil
		case err != nil:
			return 0, err
		case msg == nil || msg.Sequence >= high:
			high = at
		case m.precedes(msg.Time):
			first, high = msg.Sequence, at
		default:
			low = msg.Sequence + 1
		}
	}
	return first, nil
}

// errUnreadable means that the reader has to do without single messages of the stream.
var errUnreadable = errors.New("outboxnats: the stream's messages cannot be read by sequence")

// nextStored returns the first message from a sequence on that matches a filter, or nil.
func (s *source) nextStored(
	ctx context.Context, from uint64, filter string,
) (*jetstream.RawStreamMsg, error) {
	if s.isGetDenied.Load() {
		return nil, errUnreadable
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	msg, err := s.stored.GetMsg(limited, from, jetstream.WithGetMsgSubject(filter))
	if err == nil || errors.Is(err, jetstream.ErrMsgNotFound) {
		s.unreadableSince = time.Time{}
		return msg, nil
	}

	last := s.js.Conn().LastError()
	if errors.Is(last, nats.ErrPermissionViolation) && strings.Contains(last.Error(), ".GET.") {
		s.isGetDenied.Store(true)
		return nil, errUnreadable
	}
	if s.unreadableSince.IsZero() {
		s.unreadableSince = time.Now()
	} else if time.Since(s.unreadableSince) > maxUnreadable && ctx.Err() == nil {
		return nil, errUnreadable
	}
	waits.Sleep(ctx, catchUpPause)
	return nil, subscribe.ErrNoAnswer
}

// isStillStored reports whether a sequence still belongs to the message that was delivered with it.
// The server applies an acknowledgement to whichever message has the sequence.
func (r *reader) isStillStored(ctx context.Context, delivered mark) bool {
	if r.isInspected() || r.isGetDenied.Load() {
		return true
	}
	if !r.js.Conn().IsConnected() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	msg, err := r.stored.GetMsg(ctx, delivered.sequence)
	return err == nil && !delivered.precedes(msg.Time)
}
