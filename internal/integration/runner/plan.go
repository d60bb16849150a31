package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/testutil/tier"
)

const (
	root = "github.com/outboxgen/outboxgen/"

	// waitingPackage is imported by the tests that mostly wait for servers.
	waitingPackage = root + "internal/testenv/waiting"
)

// A binary is a package's test binary, and the way to run it.
type binary struct {
	pkg   testedPackage
	race  bool
	flags []string

	path          string        // set by buildBinaries
	elapsed, busy time.Duration // set by runAll; busy is the CPU time
}

// testedPackage is a package with tests, as "go list" describes it.
type testedPackage struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string

	source string // of all the test files
}

// name returns the package's directory in the repository.
func (p testedPackage) name() string { return strings.TrimPrefix(p.ImportPath, root) }

func (p testedPackage) mostlyWaits() bool {
	return strings.Contains(p.source, strconv.Quote(waitingPackage))
}

func (p *testedPackage) readSource() error {
	var source strings.Builder
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		text, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return err
		}
		source.Write(text)
	}
	p.source = source.String()
	return nil
}

// planBinaries returns the binaries of a part, in the order in which they start.
func planBinaries(ctx context.Context, p part, o options) ([]*binary, error) {
	patterns := o.packages
	if len(patterns) == 0 {
		patterns = []string{"work"}
	} else if p.name == quick.name {
		p.suites = []suite{{packages: "..."}} // also those that are slow to compile
	}
	packages, err := listPackages(ctx, p.tags(), patterns)
	if err != nil {
		return nil, err
	}

	var binaries []*binary
	for _, s := range p.suites {
		for _, pkg := range s.selectFrom(packages) {
			race := o.race || s.race == always || s.race == atFullSize && tier.Full()
			binaries = append(binaries, &binary{
				pkg:   pkg,
				race:  race,
				flags: slices.Concat(s.flags(), o.flags),
			})
		}
	}
	return binaries, nil
}

// listPackages returns the packages that match the patterns and have tests. It does not resolve
// their imports, which would download the dependencies of packages that the part leaves out.
func listPackages(ctx context.Context, tags string, patterns []string) ([]testedPackage, error) {
	const fields = "ImportPath,Dir,TestGoFiles,XTestGoFiles"
	args := []string{"list", "-find", "-tags", tags, "-json=" + fields}
	cmd := exec.CommandContext(ctx, "go", append(args, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	var packages []testedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var pkg testedPackage
		if err := decoder.Decode(&pkg); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if err := pkg.readSource(); err != nil {
			return nil, err
		}
		if pkg.source != "" {
			packages = append(packages, pkg)
		}
	}
	return packages, nil
}
