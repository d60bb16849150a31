package scenario

import (
	"context"
	"errors"
	"fmt"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
)

// pathAgainstRelease compares the whole path and the drain on PostgreSQL with the last release's.
func pathAgainstRelease(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return compareWithRelease(ctx, l, lastRelease, 0.95)
}

// pathWithStandby is pathAgainstRelease on a server whose commits wait for a standby on loopback.
func pathWithStandby(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	primary, err := lab.Open(ctx, l.Quick)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, primary.Close()) }()

	standby, err := primary.Server.StartStandby(ctx, true)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, standby.Stop()) }()

	return compareWithRelease(ctx, primary, lastRelease+" with a synchronous standby", 0.85)
}

func compareWithRelease(
	ctx context.Context, l *lab.Lab, baseline string, goal float64,
) (r report.Result, err error) {
	pathEvents := fmt.Sprint("-events=", lab.Pick(l, 3_000, 1_000))
	drainEvents := fmt.Sprint("-events=", lab.Pick(l, 60_000, 5_000))
	err = withDrainers(l, "pgpath", func(d drainers) error {
		today, released, err := d.buildBoth(ctx)
		if err != nil {
			return err
		}
		for _, c := range []struct{ what, events, flag string }{
			{"whole path against %s: batch of 1", pathEvents, "-batch=1"},
			{"whole path against %s: batch of 100", pathEvents, "-batch=100"},
			{"drain against %s", drainEvents, "-drain"},
		} {
			rates, err := interleave(lab.Pick(l, 9, 1),
				d.round(ctx, released, c.events, c.flag), d.round(ctx, today, c.events, c.flag))
			if err != nil {
				return err
			}
			r.Claims = append(r.Claims, report.Claim{
				What:   fmt.Sprintf(c.what, baseline),
				Values: rates[1].Over(rates[0]), Unit: "×", Bound: report.AtLeast(goal),
				Detail: perSecond(rates[1]) + " against " + perSecond(rates[0]),
			})
		}
		return nil
	})
	return r, err
}
