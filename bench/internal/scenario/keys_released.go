package scenario

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

// keyLoads are the loads of the command keywriters.
var keyLoads = []struct {
	what  string
	flags []string
}{
	{"500 keys, Transact", []string{"-keys=500"}},
	{"500 keys, the program's transaction", []string{"-keys=500", "-own-tx"}},
	{"one key, Transact", []string{"-keys=1"}},
	{"one key, the program's transaction", []string{"-keys=1", "-own-tx"}},
}

// keysAgainstRelease compares the rate of eight producers with the last release's, on each server.
// It shows a change in the cost of an enqueue, undiluted by a relay or a consumer.
func keysAgainstRelease(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	server, err := lab.StartMySQL(ctx)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()

	engines := []struct {
		name string
		run  func(command []string) (float64, error)
	}{
		{"PostgreSQL", func(command []string) (float64, error) {
			db, err := l.Database(ctx, 1)
			if err != nil {
				return 0, err
			}
			defer db.Drop()
			return rateOf(ctx, append(command, "-database", db.URL))
		}},
		{fmt.Sprint(mysqlenv.Default()), func(command []string) (rate float64, err error) {
			tables, err := outputOf(ctx, ".", command[0], "-tables") // each release has its own
			if err != nil {
				return 0, err
			}
			err = server.With(ctx, func(db lab.MySQLDatabase) (err error) {
				if err := db.Run(ctx, tables); err != nil {
					return err
				}
				rate, err = rateOf(ctx, append(command, "-mysql", "-database", db.DSN))
				return err
			})
			return rate, err
		}},
	}

	err = withDrainers(l, "keywriters", func(d drainers) error {
		today, released, err := d.buildBoth(ctx)
		if err != nil {
			return err
		}
		for _, engine := range engines {
			for _, load := range keyLoads {
				round := func(program string) func() (float64, error) {
					return func() (float64, error) {
						return engine.run(append([]string{program}, load.flags...))
					}
				}
				rates, err := interleave(lab.Pick(l, 5, 1), round(released), round(today))
				if err != nil {
					return err
				}
				r.Claims = append(r.Claims, report.Claim{
					What: fmt.Sprintf("eight producers on %s against %s: %s",
						engine.name, lastRelease, load.what),
					Values: rates[1].Over(rates[0]), Unit: "×",
					Detail: perSecond(rates[1]) + " against " + perSecond(rates[0]),
				})
			}
		}
		return nil
	})
	return r, err
}

// rateOf runs a command that prints a rate.
func rateOf(ctx context.Context, command []string) (float64, error) {
	out, err := outputOf(ctx, ".", command...)
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(out, 64)
}
