package scenario

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
)

// pathThroughNATS compares the rate from business commit to handler commit with Watermill's.
func pathThroughNATS(ctx context.Context, l *lab.Lab) (report.Result, error) {
	race := pathRace{
		broker: "JetStream", rounds: lab.Pick(l, 5, 1),
		watermill: []rival.Path{
			rival.Router{Forwarder: forwarder}, rival.Router{Forwarder: pacedForwarder},
		},
		others: []rival.Path{
			&rival.Pipeline{Batch: 1}, &rival.Pipeline{Batch: 100},
			&rival.Pipeline{Sets: true}, new(rival.Direct),
			&rival.Pipeline{Batch: 1, Unordered: true},
		},
	}
	return race.run(ctx,
		pathLoad{l, 1, report.AtLeast(1), report.AtLeast(1.15)},
		pathLoad{l.At(networkDelay), 1, report.AtLeast(1.3), report.AtLeast(1.15)},
		pathLoad{l, 100, report.AtLeast(1), report.AtLeast(2.2)})
}

// networkDelay is the round trip to a database on another machine.
const networkDelay = time.Millisecond

// pathLoad is a load, with its goals for single messages and batches against Watermill.
type pathLoad struct {
	lab             *lab.Lab
	perTx           int
	singly, batches report.Bound
}

// pathRace compares paths on PostgreSQL with the fastest of Watermill's settings.
type pathRace struct {
	broker    string
	rounds    int
	watermill []rival.Path
	others    []rival.Path // single messages come first, and batches second
}

func (r pathRace) run(ctx context.Context, loads ...pathLoad) (result report.Result, _ error) {
	for _, load := range loads {
		peer, others, note, err := r.measure(ctx, load)
		if err != nil {
			return result, err
		}

		title := fmt.Sprintf("%s, %d per transaction, database %s",
			r.broker, load.perTx, load.lab.Distance())
		bounds := map[int]report.Bound{0: load.singly, 1: load.batches}
		for i, p := range r.others {
			ratio := others[i].rates().Over(peer.rates())
			result.Bars = append(result.Bars, report.Bar{Load: title, Name: p.Name(), Ratio: ratio})
			result.Claims = append(result.Claims, report.Claim{
				What:   "whole path through " + title + ", " + p.Name() + ", against Watermill",
				Values: ratio, Unit: "×", Bound: bounds[i],
				Detail: fmt.Sprintf("%v against %v; %s", others[i], peer, note),
			})
		}
	}
	return result, nil
}

// measure returns the samples of Watermill's fastest setting and of the other paths, and the note
// about steal time.
func (r pathRace) measure(
	ctx context.Context, load pathLoad,
) (peer samples, others []samples, note string, err error) {
	f := newFlow(load.lab, load.perTx)
	var variants []func() (sample, error)
	for _, p := range slices.Concat(r.watermill, r.others) {
		variants = append(variants, func() (sample, error) { return f.measure(ctx, load.lab, p) })
	}
	results, note, err := interleaveUndisturbed(r.rounds, variants...)
	if err != nil {
		return nil, nil, "", err
	}

	peer = results[0]
	for i, s := range results {
		if i >= len(r.watermill) {
			others = append(others, s)
		} else if samples(s).rates().Median() > peer.rates().Median() {
			peer = s
		}
	}
	return peer, others, note, nil
}
