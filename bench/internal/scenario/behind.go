package scenario

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
	outboxlocal "github.com/outboxgen/outboxgen/runtime/publish/local"
	outboxnats "github.com/outboxgen/outboxgen/runtime/publish/nats"
)

// behindFailureOnNATS measures a service with many messages behind one failure. They wait in the
// consumer's tables.
func behindFailureOnNATS(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return behindFailure(l, "on NATS", func(messages int) (_ behindTimes, err error) {
		server, err := natsenv.Start(natsenv.Config{})
		if err != nil {
			return behindTimes{}, err
		}
		defer func() { err = errors.Join(err, server.Close()) }()

		conn, err := nats.Connect(server.URL())
		if err != nil {
			return behindTimes{}, err
		}
		defer conn.Close()
		js, err := jetstream.New(conn)
		if err != nil {
			return behindTimes{}, err
		}

		over := outboxnats.NewTransport(js, outboxnats.TransportConfig{})
		return measureBehind(ctx, l, over, messages, 1+messages)
	})
}

// behindFailureWithoutBroker is behindFailureOnNATS for the local transport. The messages wait in
// the outbox, and the consumer stores only the one that has failed.
func behindFailureWithoutBroker(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return behindFailure(l, "without a broker", func(messages int) (behindTimes, error) {
		over := outboxlocal.NewTransport(outboxlocal.TransportConfig{})
		return measureBehind(ctx, l, over, messages, 1)
	})
}

// behindFailure measures once at each of two sizes, and reports the larger against the smaller.
func behindFailure(
	l *lab.Lab, where string, measureAt func(messages int) (behindTimes, error),
) (r report.Result, _ error) {
	large := lab.Pick(l, 100_000, 5000)
	small := large / 10
	few, err := measureAt(small)
	if err != nil {
		return r, err
	}
	many, err := measureAt(large)
	if err != nil {
		return r, err
	}

	add := func(what, unit string, bound report.Bound, atLarge, atSmall float64) {
		r.Claims = append(r.Claims, report.Claim{
			What: fmt.Sprintf("%s messages behind one failure %s: %s",
				report.Number(float64(large)), where, what),
			Values: measure.Series{atLarge}, Unit: unit, Bound: bound,
			Detail: fmt.Sprintf("%s %s with %s messages",
				report.Number(atSmall), unit, report.Number(float64(small))),
		})
	}
	add("other keys that arrive with them", "s", report.Bound{}, many.arriving, few.arriving)
	add("other keys while they wait", "s", report.AtMost(5), many.waiting, few.waiting)
	add("the key continues after a replay", "s", report.AtMost(15), many.resuming, few.resuming)
	add("other keys while they run", "s", report.AtMost(5), many.draining, few.draining)
	add("they run in order", "events/s", report.AtLeast(float64(int(few.rate/2))),
		many.rate, few.rate)
	return r, nil
}
