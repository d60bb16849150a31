package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/natsenv"
)

// The release against which scenarios are measured.
const lastRelease, lastReleaseCommit = "release 0.9", "ff92c5ed"

// backlogShape is a kind of consumer, and the backlog that it drains.
type backlogShape struct {
	name         string
	sets         bool
	keys, events int
}

func backlogShapes(l *lab.Lab) []backlogShape {
	return []backlogShape{
		{"single messages", false, 100, lab.Pick(l, 4000, 2000)},
		{"sets", true, 100, lab.Pick(l, 20_000, 10_000)},
	}
}

// storedMessages compares draining waiting messages and replays with a drain from the broker.
func storedMessages(ctx context.Context, l *lab.Lab) (r report.Result, err error) {
	shapes := append(backlogShapes(l), backlogShape{"one message per key", false, 900, 900})
	err = withDrainers(l, "drainer", func(d drainers) error {
		program, err := d.build(ctx, ".")
		if err != nil {
			return err
		}
		for _, shape := range shapes {
			rates, err := interleave(lab.Pick(l, 3, 1), d.variant(ctx, program, shape, "broker"),
				d.variant(ctx, program, shape, "waiting"),
				d.variant(ctx, program, shape, "replays"))
			if err != nil {
				return err
			}
			for n, kind := range []string{"waiting messages", "replays"} {
				r.Claims = append(r.Claims, report.Claim{
					What:   fmt.Sprintf("drain %s against the broker's: %s", kind, shape.name),
					Values: rates[n+1].Over(rates[0]), Unit: "×", Bound: report.AtLeast(0.7),
					Detail: perSecond(rates[n+1]) + " against " + perSecond(rates[0]),
				})
			}
		}
		return nil
	})
	return r, err
}

// againstRelease compares healthy delivery with that of a release, which it takes from git.
func againstRelease(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return drainAgainstRelease(ctx, l, "broker", "healthy delivery")
}

// waitingAgainstRelease is againstRelease for a backlog of waiting messages.
func waitingAgainstRelease(ctx context.Context, l *lab.Lab) (report.Result, error) {
	return drainAgainstRelease(ctx, l, "waiting", "waiting messages")
}

func drainAgainstRelease(
	ctx context.Context, l *lab.Lab, backlog, what string,
) (r report.Result, err error) {
	err = withDrainers(l, "drainer", func(d drainers) error {
		today, released, err := d.buildBoth(ctx)
		if err != nil {
			return err
		}
		for _, shape := range backlogShapes(l) {
			rates, err := interleave(lab.Pick(l, 9, 1),
				d.variant(ctx, released, shape, backlog), d.variant(ctx, today, shape, backlog))
			if err != nil {
				return err
			}
			r.Claims = append(r.Claims, report.Claim{
				What:   fmt.Sprintf("%s against %s: %s", what, lastRelease, shape.name),
				Values: rates[1].Over(rates[0]), Unit: "×", Bound: report.AtLeast(0.95),
				Detail: perSecond(rates[1]) + " against " + perSecond(rates[0]),
			})
		}
		return nil
	})
	return r, err
}

// drainers builds and runs a command that drains a backlog and prints its rate.
type drainers struct {
	lab       *lab.Lab
	command   string // its folder in bench/internal
	dir, nats string
}

func withDrainers(l *lab.Lab, command string, f func(drainers) error) (err error) {
	dir, err := os.MkdirTemp("", "drainer")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	server, err := natsenv.Start(natsenv.Config{})
	if err != nil {
		return err
	}
	return errors.Join(f(drainers{l, command, dir, server.URL()}), server.Close())
}

// outputOf runs a command in a directory.
func outputOf(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("bench: %s: %w", filepath.Base(args[0]), err)
	}
	return strings.TrimSpace(string(out)), nil
}

const commandPrefix = "github.com/outboxgen/outboxgen/bench/internal/"

// build builds the command in the module that contains dir.
func (d drainers) build(ctx context.Context, dir string) (program string, err error) {
	program = filepath.Join(d.dir, "drainer"+filepath.Base(dir))
	_, err = outputOf(ctx, dir, "go", "build", "-o", program, commandPrefix+d.command)
	return program, err
}

// programsVariable names a directory of commands that were built beforehand, such as pgpath and
// pgpath-released. It spares a series of measurements the compiler's load.
const programsVariable = "BENCH_PROGRAMS"

// buildBoth builds the command against this checkout, and against the last release.
func (d drainers) buildBoth(ctx context.Context) (today, released string, err error) {
	if dir := os.Getenv(programsVariable); dir != "" {
		today = filepath.Join(dir, d.command)
		return today, today + "-released", nil
	}
	today, err = d.build(ctx, ".")
	if err != nil {
		return "", "", err
	}
	released, err = d.buildRelease(ctx)
	return today, released, err
}

func (d drainers) buildRelease(ctx context.Context) (string, error) {
	source, err := outputOf(ctx, ".", "go", "list", "-f", "{{.Dir}}", commandPrefix+d.command)
	if err != nil {
		return "", err
	}
	_, err = outputOf(ctx, filepath.Join(source, "../../.."),
		"git", "archive", "-o", filepath.Join(d.dir, "release.tar"), lastReleaseCommit)
	if err == nil {
		_, err = outputOf(ctx, d.dir, "tar", "-xf", "release.tar")
	}
	for _, name := range []string{d.command, "measure"} { // both programs must have the same source
		target := filepath.Join(d.dir, "bench/internal", name)
		if err == nil {
			err = os.RemoveAll(target)
		}
		if err == nil {
			err = os.CopyFS(target, os.DirFS(filepath.Join(source, "..", name)))
		}
	}
	if err != nil {
		return "", err
	}
	return d.build(ctx, filepath.Join(d.dir, "bench"))
}

func (d drainers) variant(
	ctx context.Context, program string, shape backlogShape, from string,
) func() (float64, error) {
	return d.round(ctx, program, "-nats", d.nats, "-from", from,
		fmt.Sprint("-sets=", shape.sets), fmt.Sprint("-keys=", shape.keys),
		fmt.Sprint("-events=", shape.events))
}

// round returns a function that runs a program on a new database.
func (d drainers) round(ctx context.Context, args ...string) func() (float64, error) {
	return func() (float64, error) {
		db, err := d.lab.Database(ctx, 1)
		if err != nil {
			return 0, err
		}
		defer db.Drop()
		out, err := outputOf(ctx, ".", append(args, "-database", db.URL)...)
		if err != nil {
			return 0, err
		}
		return strconv.ParseFloat(out, 64)
	}
}
