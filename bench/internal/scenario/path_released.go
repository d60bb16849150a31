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
	return compareWithRelease(ctx, l, lastRelease)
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

	return compareWithRelease(ctx, primary, lastRelease+" with a synchronous standby")
}

func compareWithRelease(
	ctx context.Context, l *lab.Lab, baseline string,
) (r report.Result, err error) {
	f := newFlow(l, 1)
	path := func(option string) []string {
		return []string{option, "-warm-up=" + f.warmUp.String(), "-window=" + f.window.String()}
	}
	drain := []string{fmt.Sprint("-drain=", lab.Pick(l, 60_000, 5_000))}

	err = withDrainers(l, "pgpath", func(d drainers) error {
		today, released, err := d.buildBoth(ctx)
		if err != nil {
			return err
		}
		for _, c := range []struct {
			what  string
			flags []string
		}{
			{"whole path against %s: batch of 1", path("-batch=1")},
			{"whole path against %s: batch of 100", path("-batch=100")},
			{"whole path against %s: the program's transaction", path("-own-tx")},
			{"drain against %s", drain},
			// The trigger that orders a key leaves a dead row for each of these events.
			{"drain against %s: filled by the program's transactions",
				append(drain, "-own-tx")},
		} {
			round := func(program string) func() (float64, error) {
				return d.round(ctx, append([]string{program}, c.flags...)...)
			}
			rates, err := interleave(lab.Pick(l, 5, 1), round(released), round(today))
			if err != nil {
				return err
			}
			r.Claims = append(r.Claims, report.Claim{
				What:   fmt.Sprintf(c.what, baseline),
				Values: rates[1].Over(rates[0]), Unit: "×", Bound: report.AtLeast(0.95),
				Detail: perSecond(rates[1]) + " against " + perSecond(rates[0]),
			})
		}
		return nil
	})
	return r, err
}
