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

// A position's Log is "nats STREAM CREATED", and is a stored format. The time of the stream's
// creation is empty if it was not known.
const logPrefix = "nats "

// readsAtOnce limits the messages that are read back together.
const readsAtOnce = 16

// Connections implements outbox.PositionReader. A subject without a responder counts as well,
// because the server that has its stream can fail while the client's own server stays up.
func (p *Publisher) Connections(string) uint64 {
	return 1 + p.js.Conn().Stats().Reconnects + p.unheard.Load()
}

// record passes the position of an acknowledged message to the relay.
func (p *Publisher) record(
	ctx context.Context, m *outbox.Message, sent *nats.Msg, ack *jetstream.PubAck,
) {
	log, isKnown := p.logs.Load(ack.Stream)
	if !isKnown {
		log = logOf(ack.Stream, "")
	}
	outbox.RecordPosition(ctx, m, outbox.BrokerPosition{
		Log: log.(string), Offset: ack.Sequence, Checksum: checksumOf(sent.Header),
	})
}

func logOf(stream, created string) string { return logPrefix + stream + " " + created }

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
		return slices.Repeat([]error{readBackError(outbox.Unreachable(err))}, len(at))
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
			errs[n] = readBackError(p.readBack(ctx, at[n], describe))
		})
	}
	reads.Wait()
	return errs
}

func (p *Publisher) readBack(
	ctx context.Context, at outbox.BrokerPosition, describe func() (streamState, error),
) error {
	log, isOurs := strings.CutPrefix(at.Log, logPrefix)
	if !isOurs {
		return nil
	}
	name, created, _ := strings.Cut(log, " ")

	stored, err := p.getMessage(ctx, name, at.Offset)
	isPresent := err == nil
	if isPresent {
		if header, _ := nats.DecodeHeadersMsg(stored.Hdrs); checksumOf(header) == at.Checksum {
			return nil
		}
	} else if !hasCode(err, jetstream.JSErrCodeMessageNotFound, jetstream.JSErrCodeStreamNotFound) {
		return err
	}

	switch stream, err := describe(); {
	case err != nil:
		return err
	case stream.Config.Name != name, created != "" && created != stream.createdAt():
		return outbox.ErrTopicReplaced
	case isPresent, at.Offset > stream.State.LastSeq,
		slices.Contains(stream.State.Lost.Msgs, at.Offset):
		return outbox.ErrPositionLost
	}
	return nil // a limit, a purge, an acknowledgement or a deletion has removed it
}

// streamState is the part of a stream's description that concerns positions.
type streamState struct {
	Config  struct{ Name string }
	Created time.Time
	State   struct {
		LastSeq uint64 `json:"last_seq"`
		// Lost lists the messages that the server found damaged or missing when it started.
		Lost struct{ Msgs []uint64 }
	}
}

func (s streamState) createdAt() string { return s.Created.UTC().Format(time.RFC3339Nano) }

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
	p.logs.Store(s.Config.Name, logOf(s.Config.Name, s.createdAt()))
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

// codeStreamOffline says that no server of a stream is running.
const codeStreamOffline jetstream.ErrorCode = 10118

func hasCode(err error, codes ...jetstream.ErrorCode) bool {
	failure, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, failure.ErrorCode)
}

// readBackError marks err as outbox.PositionReader requires. A stream can take messages while
// JetStream's API is unavailable, so few failures are outages.
func readBackError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, nats.ErrPermissionViolation),
		hasCode(err, jetstream.JSErrCodeJetStreamNotEnabledForAccount):
		err = fmt.Errorf("%w: %w", outbox.ErrReadDenied, err)
	case errors.Is(err, nats.ErrDisconnected), errors.Is(err, nats.ErrReconnectBufExceeded),
		hasCode(err, codeStreamOffline):
		err = outbox.Unreachable(err)
	}
	return fmt.Errorf("outboxnats: read back the last event: %w", err)
}
