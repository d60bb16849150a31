// Command runner runs one part of the tests, and writes the events of "go test -json". It builds
// every test binary first, so that no test competes with the compiler, and starts one PostgreSQL
// and one MariaDB or MySQL for them all. The parts are listed in parts.go. scripts/test.sh calls it
// from the top of the repository.
//
//	runner [-packages PATTERNS] [-race] PART [FLAG OF THE TEST BINARIES...]
//	runner -list release|versions
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("runner: ")
	list := flag.String("list", "", "print the names of the parts in this `group`")
	packages := flag.String("packages", "", "test only the packages that match these `patterns`")
	race := flag.Bool("race", false, "use the race detector on every package")
	flag.Parse()

	if *list != "" {
		parts, isKnown := groups[*list]
		if !isKnown {
			log.Fatalf("there is no group %q; want release or versions", *list)
		}
		fmt.Println(strings.Join(namesOf(parts), " "))
		return
	}

	p, err := findPart(flag.Arg(0))
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(),
		os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err = runPart(ctx, p, options{strings.Fields(*packages), *race, flag.Args()[1:]})
	stop()
	if err != nil {
		log.Fatalf("%s: %v", p.name, err)
	}
}

// options are the caller's changes to a part.
type options struct {
	packages []string // patterns that narrow the part, or none
	race     bool
	flags    []string // of every test binary
}

func runPart(ctx context.Context, p part, o options) error {
	began := time.Now()
	binaries, err := planBinaries(ctx, p, o)
	if err != nil {
		return err
	}
	if len(binaries) == 0 { // scripts/test.sh fails if that holds for every part
		log.Printf("%s has no tests in these packages", p.name)
		return nil
	}
	if err := prepare(ctx, p); err != nil {
		return err
	}

	dir, err := os.MkdirTemp("", "outboxgen-tests-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	converter, err := buildBinaries(ctx, dir, p.tags(), binaries)
	if err != nil {
		return err
	}
	log.Printf("%s: built the test binaries in %v", p.name, roundedSince(began))

	if !slices.Contains(o.flags, "-test.short") {
		stopServers, err := startServers(ctx)
		if err != nil {
			return err
		}
		defer stopServers()
	}

	err = runAll(ctx, converter, binaries, os.Stdout)
	log.Printf("%s took %v. %s", p.name, roundedSince(began), describeSlowest(binaries))
	return err
}

// prepare puts the part's settings into the environment, installs its servers and runs its targets.
func prepare(ctx context.Context, p part) error {
	for name, value := range p.settings {
		if err := os.Setenv(name, os.ExpandEnv(value)); err != nil {
			return err
		}
	}

	if len(p.servers) > 0 {
		if err := runCommand(ctx, "scripts/testdeps.sh", p.servers...); err != nil {
			return err
		}
	}
	if len(p.targets) > 0 {
		return runCommand(ctx, "make", p.targets...)
	}
	return nil
}

// runCommand sends all of a command's output to standard error, because standard output is for
// the events of the tests.
func runCommand(ctx context.Context, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return errors.Join(fmt.Errorf("%s %s: %w", name, args[0], err), ctx.Err())
	}
	return nil
}

func roundedSince(began time.Time) time.Duration { return time.Since(began).Round(time.Second) }
