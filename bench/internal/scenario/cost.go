package scenario

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/measure"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/bench/internal/rival"
)

// peerInterval is how often the peers fetch under load. It equals the default MinReadInterval.
const peerInterval = 15 * time.Millisecond

var pacedForwarder = rival.Forwarder{Batch: forwarder.Batch, Poll: peerInterval}

// bill holds a contestant's measurements.
type bill struct {
	name   string
	rival  rival.Follower
	phases []Phase
	used   [][]Usage // by round and phase
}

// everydayCost measures the CPU time, statements and latency of enqueueing and publishing at steady
// loads. The cost of the same business transactions without an outbox is subtracted.
func everydayCost(ctx context.Context, l *lab.Lab) (result report.Result, err error) {
	pacedRiver, err := rival.NewPacedRiver(peerInterval)
	if err != nil {
		return result, err
	}
	unit := lab.Pick(l, 1250*time.Millisecond, 500*time.Millisecond)
	phases := []Phase{{500, 2 * unit}, {5000, unit}}
	newBill := func(f rival.Follower) *bill { return &bill{f.Name(), f, phases, nil} }
	base := newBill(&rival.NoOutbox{})
	river, watermill := newBill(pacedRiver), newBill(pacedForwarder)
	watermill.name = fmt.Sprint("Watermill, poll interval ", peerInterval)
	transact, ownTx := newBill(&rival.Service{}), newBill(&rival.Service{OwnTx: true})
	atomically := newBill(&rival.Service{Atomically: true})
	unordered := newBill(&rival.Service{OwnTx: true, Unordered: true})
	bills := []*bill{base, transact, atomically, ownTx, unordered, river, watermill}

	var variants []func() ([]Usage, error)
	for _, b := range bills {
		variants = append(variants, func() ([]Usage, error) { return b.measure(ctx, l) })
	}
	used, note, err := interleaveUndisturbed(lab.Pick(l, 5, 1), variants...)
	if err != nil {
		return result, err
	}
	for i, b := range bills {
		b.used = used[i]
	}

	for phase, p := range phases {
		for _, b := range bills[1:] {
			result.Claims = append(result.Claims, b.claim(base, phase))
		}
		cpu := func(b *bill) measure.Series { return b.net(base, phase, Usage.cpu) }
		cheaper := watermill
		if cpu(river).Median() < cpu(watermill).Median() {
			cheaper = river
		}
		goal := func(b *bill, bound report.Bound) report.Claim {
			return report.Claim{
				What:   fmt.Sprintf("%s, %s, against the cheaper peer", p.title(), b.name),
				Values: cpu(b).Over(cpu(cheaper)), Unit: "×", Bound: bound,
				Detail: fmt.Sprintf("%s µs against %s µs of %s; %s", report.Number(cpu(b).Median()),
					report.Number(cpu(cheaper).Median()), cheaper.name, note),
			}
		}
		result.Claims = append(result.Claims,
			goal(transact, report.AtMost(0.5)), goal(atomically, report.AtMost(0.5)),
			goal(ownTx, report.Bound{}), goal(unordered, report.AtMost(0.9)))
	}
	return result, nil
}

func (b *bill) measure(ctx context.Context, l *lab.Lab) ([]Usage, error) {
	db, err := l.Database(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer db.Drop()

	used, err := Meter(ctx, db.URL, b.rival, b.phases)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b.name, err)
	}
	slog.Info("metered", "contestant", b.name)
	return used, nil
}

// series returns one figure of a phase for each round.
func (b *bill) series(phase int, figure func(Usage) float64) (s measure.Series) {
	for _, round := range b.used {
		s = append(s, figure(round[phase]))
	}
	return s
}

// net returns a figure per event, less that of base.
func (b *bill) net(base *bill, phase int, figure func(Usage) int64) measure.Series {
	each := func(u Usage) float64 { return float64(figure(u)) / float64(b.phases[phase].events()) }
	business := base.series(phase, each).Median()
	return b.series(phase, func(u Usage) float64 { return each(u) - business })
}

func (u Usage) cpu() int64   { return (u.Server + u.Client).Microseconds() }
func (u Usage) p50() float64 { return u.P50 }
func (u Usage) p99() float64 { return u.P99 }

func (p Phase) title() string { return fmt.Sprintf("CPU per event at %d events/s", p.Rate) }

func (b *bill) claim(base *bill, phase int) report.Claim {
	net := func(f func(Usage) int64) string { return report.Number(b.net(base, phase, f).Median()) }
	detail := fmt.Sprintf("server %s µs; %s statements in %s round trips",
		net(func(u Usage) int64 { return u.Server.Microseconds() }),
		net(func(u Usage) int64 { return u.Statements }),
		net(func(u Usage) int64 { return u.Trips }))
	p := b.phases[phase]
	rate := func(u Usage) float64 { return measure.Rate(p.events(), u.Selling) }
	detail += fmt.Sprintf("; p50 %s, p99 %s; committed %s", millis(b.series(phase, Usage.p50)),
		millis(b.series(phase, Usage.p99)), perSecond(b.series(phase, rate)))
	return report.Claim{
		What: p.title() + ", " + b.name, Values: b.net(base, phase, Usage.cpu), Unit: "µs",
		Detail: detail,
	}
}
