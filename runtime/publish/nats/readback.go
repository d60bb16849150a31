package outboxnats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var _ outbox.PositionReader = (*Publisher)(nil)

// origin is stored as a position's Log.
type origin struct {
	stream  string
	created string // the time of the stream's creation, or "" if it was not known
	server  string // the id of the client's server, which changes when that restarts
}

const logPrefix = "nats "

func (o origin) String() string { return logPrefix + o.stream + " " + o.created + " " + o.server }

func parseOrigin(log string) (o origin, isOurs bool) {
	text, isOurs := strings.CutPrefix(log, logPrefix)
	o.stream, text, _ = strings.Cut(text, " ")
	o.created, o.server, _ = strings.Cut(text, " ")
	return o, isOurs
}

// tooLarge is the Checksum of a message that is not read back. The answer has its body in base64,
// and a leaf node closes its connection if that exceeds the limit on payloads.
const tooLarge = 0

// readsAtOnce limits the messages that are read back together.
const readsAtOnce = 16

// Connections implements outbox.PositionReader. A subject without a responder counts as well,
// because the server that has its stream can fail while the client's own server stays up.
func (p *Publisher) Connections(string) uint64 {
	return 1 + p.js.Conn().Stats().Reconnects + p.unheard.Load()
}

// noteUnheard follows a publish that has found no responder.
func (p *Publisher) noteUnheard() {
	p.unheard.Add(1)
	p.isUnheard.Store(true)
}

// recorder passes the positions of one connection's acknowledged messages to the relay.
type recorder struct {
	publisher *Publisher
	origin    origin
	log       string
	maxBytes  int
}

func (p *Publisher) newRecorder() *recorder {
	conn := p.js.Conn()
	return &recorder{
		publisher: p, origin: origin{server: conn.ConnectedServerId()},
		maxBytes: int(conn.MaxPayload()) * 7 / 10,
	}
}

func (r *recorder) record(
	ctx context.Context, m *outbox.Message, sent *nats.Msg, ack *jetstream.PubAck,
) {
	if ack.Stream != r.origin.stream {
		created, _ := r.publisher.created.Load(ack.Stream)
		r.origin.stream = ack.Stream
		r.origin.created, _ = created.(string)
		r.log = r.origin.String()
		r.publisher.isUnheard.Store(false)
	}

	at := outbox.BrokerPosition{Log: r.log, Offset: ack.Sequence, Checksum: tooLarge}
	if len(sent.Data) <= r.maxBytes {
		at.Checksum = checksumOf(sent.Header)
	}
	outbox.RecordPosition(ctx, m, at)
}

func checksumOf(h nats.Header) uint32 {
	return crc32.ChecksumIEEE([]byte(withoutHash(h.Get(jetstream.MsgIDHeader))))
}

// ReadBack implements outbox.PositionReader. It needs the right to $JS.API.STREAM.MSG.GET, and
// avoids direct gets, which a replica that is behind may answer.
func (p *Publisher) ReadBack(
	ctx context.Context, topic string, at []outbox.BrokerPosition,
) []error {
	errs := make([]error, len(at))
	if err := p.ready(); err != nil {
		return slices.Repeat([]error{p.readBackError(outbox.Unreachable(err))}, len(at))
	}

	// The stream is described at most once, and after a message has been found missing.
	describe := sync.OnceValues(func() (streamState, error) {
		return p.describeStreamOf(ctx, topic)
	})
	if _, wasDescribed := p.described.Load(topic); !wasDescribed {
		defer describe() // so that new positions can tell their stream from a later one
	}

	var reads sync.WaitGroup
	slots := make(chan struct{}, readsAtOnce)
	for n := range at {
		slots <- struct{}{}
		reads.Go(func() {
			defer func() { <-slots }()
			errs[n] = p.readBackError(p.readBack(ctx, at[n], describe))
		})
	}
	reads.Wait()
	return errs
}

func (p *Publisher) readBack(
	ctx context.Context, at outbox.BrokerPosition, describe func() (streamState, error),
) error {
	from, isOurs := parseOrigin(at.Log)
	if !isOurs {
		return nil
	}

	// A cluster does not answer while the stream's server is down, but its description says so.
	first, cancel := context.WithTimeout(ctx, lookupTimeout(ctx))
	defer cancel()
	found, err := p.find(first, from.stream, at)
	if found == same || errors.Is(err, nats.ErrPermissionViolation) {
		return err
	}
	stream, err := describe()
	if err != nil {
		return err
	}

	// Another producer may have reached the sequence since the first request.
	isReached := at.Offset <= stream.State.LastSeq
	if isReached {
		if found, err = p.find(ctx, from.stream, at); found == same || err != nil {
			return err
		}
	}

	switch {
	case stream.replaces(from):
		return outbox.ErrTopicReplaced
	case found == other, !isReached:
		return outbox.ErrPositionLost
	case found == unread, !stream.mayHaveGapAt(at.Offset):
		return nil // a limit, a purge or an acknowledgement has removed it
	case from.server != p.js.Conn().ConnectedServerId():
		return outbox.ErrPositionLost
	}
	return outbox.ErrPositionRemoved
}

// finding is what a stream has at a position.
type finding int

const (
	none finding = iota
	same
	other
	unread
)

func (p *Publisher) find(
	ctx context.Context, stream string, at outbox.BrokerPosition,
) (finding, error) {
	if at.Checksum == tooLarge {
		return unread, nil
	}
	stored, err := p.getMessage(ctx, stream, at.Offset)
	if hasCode(err, jetstream.JSErrCodeMessageNotFound, jetstream.JSErrCodeStreamNotFound) {
		return none, nil
	} else if err != nil {
		return none, err
	}

	if header, _ := nats.DecodeHeadersMsg(stored.Hdrs); checksumOf(header) != at.Checksum {
		return other, nil
	}
	return same, nil
}

// streamState is a stream's description.
type streamState jetstream.StreamInfo

func (s streamState) createdAt() string { return s.Created.UTC().Format(time.RFC3339Nano) }

// replaces reports whether the stream is a later one than a position's. Some servers change the
// time of a stream's creation when they restart, but its first message is then older.
func (s streamState) replaces(from origin) bool {
	before, err := time.Parse(time.RFC3339Nano, from.created)
	hasOlderMessage := s.State.Msgs > 0 && s.State.FirstTime.Before(s.Created)
	return s.Config.Name != from.stream || err == nil && s.Created.After(before) && !hasOlderMessage
}

// mayHaveGapAt reports whether only a deletion or a power failure explains a missing message. If a
// server's index has reached the disk but the last messages have not, the server counts them as
// deleted. Only the restart tells that from a real deletion.
func (s streamState) mayHaveGapAt(sequence uint64) bool {
	c := s.Config
	removesAny := c.Retention != jetstream.LimitsPolicy || c.MaxMsgsPerSubject > 0 ||
		c.AllowMsgTTL || c.AllowRollup
	return sequence >= s.State.FirstSeq && c.Replicas <= 1 && !removesAny
}

// describeStreamOf describes the stream that now has a topic, and remembers it for new positions.
func (p *Publisher) describeStreamOf(ctx context.Context, topic string) (s streamState, _ error) {
	var names struct{ Streams []string }
	if err := p.ask(ctx, "STREAM.NAMES", map[string]any{"subject": topic}, &names); err != nil {
		return s, err
	} else if len(names.Streams) == 0 {
		return s, errors.New("no stream listens to the subject")
	}
	if err := p.ask(ctx, "STREAM.INFO."+names.Streams[0], struct{}{}, &s); err != nil {
		return s, err
	}
	p.created.Store(s.Config.Name, s.createdAt())
	p.described.Store(topic, true)
	return s, nil
}

type storedMessage struct{ Hdrs, Data []byte }

func (p *Publisher) getMessage(
	ctx context.Context, stream string, sequence uint64,
) (storedMessage, error) {
	var reply struct{ Message storedMessage }
	err := p.ask(ctx, "STREAM.MSG.GET."+stream, map[string]any{"seq": sequence}, &reply)
	return reply.Message, err
}

// ask makes a request of JetStream's API. Unlike the client's methods, it ends as soon as the
// connection is lost or the server denies the request.
func (p *Publisher) ask(ctx context.Context, operation string, request, reply any) error {
	subject := apiPrefix(p.js) + "." + operation
	connected, release := p.watch.whileConnected(ctx, p.js.Conn(), subject)
	defer release()
	body, _ := json.Marshal(request) // it has only strings and numbers
	answer, err := p.js.Conn().RequestWithContext(connected, subject, body)
	if err != nil && connected.Err() != nil {
		return context.Cause(connected)
	} else if err != nil {
		return err
	}

	var failure struct{ Error *jetstream.APIError }
	if json.Unmarshal(answer.Data, &failure) == nil && failure.Error != nil {
		return failure.Error
	}
	return json.Unmarshal(answer.Data, reply)
}

const (
	codeNoLeader      jetstream.ErrorCode = 10008 // of the cluster, or of a stream
	codeStreamOffline jetstream.ErrorCode = 10118 // no server of the stream is running
)

func hasCode(err error, codes ...jetstream.ErrorCode) bool {
	failure, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, failure.ErrorCode)
}

// readBackError marks err as outbox.PositionReader requires. A stream can take messages while
// JetStream's API is unavailable, so silence is an outage only if a publish has met it too.
func (p *Publisher) readBackError(err error) error {
	isSilence := errors.Is(err, context.DeadlineExceeded) || hasCode(err, codeNoLeader)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, nats.ErrPermissionViolation),
		hasCode(err, jetstream.JSErrCodeJetStreamNotEnabledForAccount):
		err = fmt.Errorf("%w: %w", outbox.ErrReadDenied, err)
	case errors.Is(err, nats.ErrDisconnected), errors.Is(err, nats.ErrReconnectBufExceeded),
		hasCode(err, codeStreamOffline), isSilence && p.isUnheard.Load():
		err = outbox.Unreachable(err)
	}
	return fmt.Errorf("outboxnats: read back the last event: %w", err)
}
