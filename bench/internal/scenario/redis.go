package scenario

import (
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/reader"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/redisenv"
)

// drainToRedis has the relay and Watermill's forwarder publish the same backlog to Redis Streams.
func drainToRedis(ctx context.Context, l *lab.Lab) (r report.Result, _ error) {
	w := rival.Uniform(lab.Pick(l, 60_000, 30_000))
	drain := func(c rival.Contestant) func() (float64, error) {
		return func() (float64, error) { return drainOnce(ctx, l, c, w) }
	}
	rates, err := interleave(lab.Pick(l, 3, 1),
		drain(rival.RelayToRedis{}), drain(rival.ForwarderToRedis{Forwarder: forwarder}))
	if err != nil {
		return r, err
	}
	return report.Result{Claims: []report.Claim{{
		What: fmt.Sprintf("drain %s pending events to Redis Streams, against %s",
			report.Number(float64(w.Events)), forwarder.Name()),
		Values: rates[0].Over(rates[1]), Unit: "×", Bound: report.AtLeast(3),
		Detail: perSecond(rates[0]) + " against " + perSecond(rates[1]),
	}}}, nil
}

// pathThroughRedis compares the rate from business commit to handler commit with Watermill's.
func pathThroughRedis(ctx context.Context, l *lab.Lab) (report.Result, error) {
	race := pathRace{
		broker: "Redis Streams", rounds: lab.Pick(l, 3, 1),
		watermill: []rival.Path{
			rival.RedisRouter{Forwarder: forwarder},
			rival.RedisRouter{Forwarder: pacedForwarder},
		},
		others: []rival.Path{
			&rival.RedisPipeline{Batch: 1},
			&rival.RedisPipeline{Batch: 100},
		},
	}
	r, err := race.run(ctx,
		pathLoad{lab: l, perTx: 1, batches: report.AtLeast(1)},
		pathLoad{lab: l, perTx: 100, batches: report.AtLeast(1)})
	return report.Result{Claims: r.Claims}, err // the plot shows JetStream alone
}

func memoryOnRedis(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	server, err := redisenv.Start(ctx, redisenv.Valkey)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	r, err = subscriberMemory(ctx, l, "Redis Streams", reader.Backlog{Redis: server.URL()})
	if err == nil {
		r.Claims[0].Bound = report.AtMost(100)
	}
	return r, err
}
