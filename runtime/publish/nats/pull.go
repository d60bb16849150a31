package outboxnats

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

// maxLatency is how long an overdue pull waits for a round trip to the server.
const maxLatency = 10 * time.Second

// request pulls up to n messages. The client's Fetch would drop those that arrive over a second
// late, as on a slow connection, and the server would redeliver them only after AckWait.
func (s *source) request(n int, receive func(message)) error {
	conn, replies := s.js.Conn(), make(chan *nats.Msg, n+1)
	sub, err := conn.ChanSubscribe(conn.NewInbox(), replies)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	body := fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, n, s.maxWait)
	if err := conn.PublishRequest(s.pullSubject(), sub.Subject, body); err != nil {
		return err
	}
	for range n {
		switch msg := s.await(replies); {
		case msg == nil:
			return subscribe.ErrNoAnswer
		case msg.Reply == "": // every delivery has a subject for its acknowledgement
			return statusError(msg.Header)
		default:
			receive(&pulled{msg: msg})
		}
	}
	return nil
}

// await returns the next reply, or nil if the pull is lost. Before giving up it makes a round trip,
// after which the server has the request and its earlier replies have arrived.
func (s *source) await(replies <-chan *nats.Msg) *nats.Msg {
	for flushed := false; ; flushed = true {
		select {
		case msg := <-replies:
			return msg
		case <-time.After(s.maxWait + pullGrace):
		}
		if len(replies) > 0 {
			return <-replies
		}
		if flushed || !s.js.Conn().IsConnected() {
			return nil
		}
		_ = s.js.Conn().FlushTimeout(min(s.ackWait, maxLatency)) // a failure ends in a time-out
	}
}

func (s *source) pullSubject() string {
	return apiPrefix(s.js) + ".CONSUMER.MSG.NEXT." + s.stream + "." + s.name
}

func apiPrefix(js jetstream.JetStream) string {
	options := js.Options()
	if options.Domain != "" {
		return "$JS." + options.Domain + ".API"
	}
	return strings.TrimSuffix(cmp.Or(options.APIPrefix, jetstream.DefaultAPIPrefix), ".")
}

// statusError interprets the status that ends a pull. Expiry is not an error.
func statusError(header nats.Header) error {
	switch status, text := header.Get("Status"), header.Get("Description"); {
	case status == "404", status == "408":
		return nil
	case status == "503":
		return nats.ErrNoResponders
	case strings.EqualFold(text, "consumer deleted"):
		return jetstream.ErrConsumerDeleted
	case strings.EqualFold(text, "leadership change"):
		return jetstream.ErrConsumerLeadershipChanged
	default:
		return fmt.Errorf("status %s: %s", status, text)
	}
}

// message is the part of jetstream.Msg that subscribers use.
type message interface {
	Metadata() (*jetstream.MsgMetadata, error)
	Subject() string
	Headers() nats.Header
	Data() []byte
	Ack() error
	Nak() error
	NakWithDelay(time.Duration) error
	InProgress() error
	Term() error
}

// pulled is a message that request received.
type pulled struct {
	msg      *nats.Msg
	metadata *jetstream.MsgMetadata // parsed on first use, while one goroutine has the message
}

func (p *pulled) Subject() string                    { return p.msg.Subject }
func (p *pulled) Headers() nats.Header               { return p.msg.Header }
func (p *pulled) Data() []byte                       { return p.msg.Data }
func (p *pulled) Ack() error                         { return p.msg.Ack() }
func (p *pulled) Nak() error                         { return p.msg.Nak() }
func (p *pulled) NakWithDelay(d time.Duration) error { return p.msg.NakWithDelay(d) }
func (p *pulled) InProgress() error                  { return p.msg.InProgress() }
func (p *pulled) Term() error                        { return p.msg.Term() }

func (p *pulled) Metadata() (*jetstream.MsgMetadata, error) {
	if p.metadata != nil {
		return p.metadata, nil
	}
	m, err := p.msg.Metadata()
	if err != nil {
		return nil, err
	}
	p.metadata = &jetstream.MsgMetadata{
		Sequence: jetstream.SequencePair(m.Sequence), NumDelivered: m.NumDelivered,
		NumPending: m.NumPending, Timestamp: m.Timestamp, Stream: m.Stream, Consumer: m.Consumer,
		Domain: m.Domain,
	}
	return p.metadata, nil
}
