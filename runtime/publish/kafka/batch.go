package outboxkafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/runtime/broker"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// produce sends messages with the publisher's own compression, and classifies the errors.
func (p *publisher) produce(ctx context.Context, batch []*outbox.Message) []error {
	errs := send(ctx, p.client, batch)
	var apart []int
	for i, err := range errs {
		if isRefusal(err) || isAny(err, lasting) {
			apart = append(apart, i)
		}
	}
	if len(apart) > 0 {
		p.sendApart(ctx, batch, errs, apart)
	}
	for i, err := range errs {
		errs[i] = classify(ctx, batch[i].Topic, err)
	}
	return errs
}

// sendApart resends some messages on a client that nobody else is using, and sets their errors.
func (p *publisher) sendApart(
	ctx context.Context, batch []*outbox.Message, errs []error, apart []int,
) {
	for reused := true; reused && len(apart) > 0; {
		client := p.spares.take()
		if reused = client != nil; !reused {
			var err error
			client, err = newProducer(p.positions, connectionOf(p.client.Client)...)
			if err != nil {
				return // the errors stand, and the relay tries again
			}
		}
		isolate(ctx, client, batch, errs, apart)
		unsettled := func(i int) bool { return errs[i] != nil && !isRefusal(errs[i]) }
		if !slices.ContainsFunc(apart, unsettled) {
			p.spares.keep(client)
			return
		}
		client.Close() // its buffered records must not arrive after later ones
		apart = slices.DeleteFunc(apart, func(i int) bool { return !isAny(errs[i], lasting) })
	}
}

// isolate sends some messages and sets their errors. A broker refuses a batch of records as a
// whole, so refused messages are resent in halves until each refusal concerns a single message.
func isolate(
	ctx context.Context, client *producer, batch []*outbox.Message, errs []error, apart []int,
) {
	for groups := [][]int{apart}; len(groups) > 0; groups = groups[1:] {
		var messages []*outbox.Message
		for _, i := range groups[0] {
			messages = append(messages, batch[i])
		}
		var again []int
		for n, err := range send(ctx, client, messages) {
			i := groups[0][n]
			if errs[i] = err; isRefusal(err) {
				again = append(again, i)
			}
		}
		switch {
		case len(again) == 0:
		case len(messages) > 1:
			groups = slices.AppendSeq(groups, slices.Chunk(again, (len(again)+1)/2))
		case isAny(errs[again[0]], tooLarge):
			errs[again[0]] = outbox.Permanent(broker.TooLarge(errs[again[0]]))
		case isAny(errs[again[0]], permanent):
			errs[again[0]] = outbox.Permanent(errs[again[0]])
		}
	}
}

// errNoAnswer stands for the outcome of a message until there is one.
var errNoAnswer = errors.New("no response from the broker")

// answer is the outcome of a message, by its place in a batch.
type answer struct {
	message int
	err     error
}

// send produces messages and returns an outcome for each, soon after ctx has ended or no broker can
// be reached any more. To the client a context is no deadline, and it would fail all that waits for
// a partition with the one message whose context has ended: it never sees the caller's.
func send(ctx context.Context, client *producer, batch []*outbox.Message) []error {
	reachable, release := whileReachable(ctx, client.Client)
	defer release()
	records, done := client.track(ctx, batch)
	refusals := client.positions.refusals(ctx, batch)
	log := client.positions.layoutOf(batch[0].Topic).log

	answers := make(chan answer, len(batch))
	for i, m := range batch {
		event := outbox.Message{ID: m.ID, Version: m.Version, Key: m.Key} // m must not be retained
		answered := func(r *kgo.Record, err error) {
			if err == nil && r.Offset >= 0 { // a broker may not know the offset of a duplicate
				outbox.RecordPosition(ctx, &event, outbox.BrokerPosition{
					Log: log, Partition: r.Partition, Offset: uint64(r.Offset),
					Checksum: checksumOf(r),
				})
			} else if errors.Is(err, context.Canceled) {
				err = outbox.Unreachable(cmp.Or(context.Cause(records), err))
			}
			done(i)
			answers <- answer{i, markThrottled(client.Client, err)}
		}

		if r, err := recordOf(m); err != nil {
			answered(r, outbox.Permanent(err))
		} else if refusals != nil && refusals[i] != nil {
			answered(r, refusals[i])
		} else {
			client.TryProduce(records, r, answered)
		}
	}

	errs := slices.Repeat([]error{errNoAnswer}, len(batch))
	for range batch {
		select {
		case a := <-answers:
			errs[a.message] = a.err
		case <-reachable.Done():
			return giveUp(errs, answers, cmp.Or(ctx.Err(), context.Cause(reachable)))
		}
	}
	return errs
}

// giveUp takes the answers that have come, and has the other messages fail.
func giveUp(errs []error, answers <-chan answer, reason error) []error {
	for len(answers) > 0 {
		a := <-answers
		errs[a.message] = a.err
	}
	for i, err := range errs {
		if err == errNoAnswer {
			errs[i] = reason
		}
	}
	return errs
}

// answerTimeout is how long a publish waits for an answer before it pings the brokers, and the time
// between further pings.
const answerTimeout = time.Second

// whileReachable returns a context that ends with ctx, or once no broker can be reached.
func whileReachable(ctx context.Context, client *kgo.Client) (
	reachable context.Context, release func(),
) {
	reachable, end := context.WithCancelCause(ctx)
	var ask func()
	ask = func() {
		if err := client.Ping(reachable); err != nil {
			end(err)
			return
		}
		time.AfterFunc(answerTimeout, ask)
	}
	first := time.AfterFunc(answerTimeout, ask)
	return reachable, func() {
		first.Stop()
		end(nil)
	}
}
