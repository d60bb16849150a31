package scenario

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing/fstest"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// generatorCommands run in this order, because the others need the output of generate.
var generatorCommands = []string{
	"generate", "check", "lint", "fmt", "breaking", "diff", "list",
	"export asyncapi", "export jsonschema", "export markdown",
}

// surveyGenerator times the generator's commands with a small and a ten times larger catalogue.
func surveyGenerator(ctx context.Context, l *lab.Lab) (r report.Result, _ error) {
	dir, err := tempdir.New("outboxgen-bench-survey-")
	if err != nil {
		return r, err
	}
	defer func() { _ = dir.Remove() }()

	binary := dir.Join("outboxgen")
	_, err = runProgram(ctx, "", "go", "build", "-o", binary,
		"github.com/outboxgen/outboxgen/cmd/outboxgen")
	if err != nil {
		return r, err
	}
	few := lab.Pick(l, 80, 20)
	for _, n := range []int{few, 10 * few} {
		if err := os.CopyFS(dir.Join(fmt.Sprint(n)), projectOf(n)); err != nil {
			return r, err
		}
	}

	for _, line := range generatorCommands {
		args := strings.Fields(line)
		round := func(n int) func() (float64, error) {
			return func() (float64, error) {
				run, err := runProgram(ctx, dir.Join(fmt.Sprint(n)), binary, args...)
				return 1000 * run.processor.Seconds(), err
			}
		}
		times, err := interleave(lab.Pick(l, 3, 1), round(few), round(10*few))
		if err != nil {
			return r, err
		}
		r.Claims = append(r.Claims, report.Claim{
			What: fmt.Sprintf("outboxgen %s: processor time with %d events, against %d",
				line, 10*few, few),
			Values: times[1].Over(times[0]), Unit: "×", Bound: report.AtMost(mostGrowth),
			Detail: millis(times[1]) + " against " + millis(times[0]),
		})
	}
	return r, nil
}

// projectOf returns a module with n events, and a consumer and a job for every fourth event.
func projectOf(n int) fstest.MapFS {
	const fields = `{id: uuid, total: int64, note: "string?"}`
	var events, consumers, jobs strings.Builder
	for i := range n {
		fmt.Fprintf(&events, "  order.placed%d@1: {doc: Sold., key: id, payload: %s}\n", i, fields)
		if i%4 == 0 {
			fmt.Fprintf(&consumers, "  reader%d: {handles: [order.placed%[1]d@1]}\n", i)
			fmt.Fprintf(&jobs, "  order.ship%d@1: {args: %s}\n", i, fields)
		}
	}

	catalogue := "outboxgen: 1\nservice: shop/orders\ngo: {package: events, dir: events}\n" +
		"database: {engine: postgresql}\ndefaults: {topic: shop}\n" +
		"events:\n" + events.String() + "consumers:\n" + consumers.String() +
		"jobs:\n" + jobs.String()
	return fstest.MapFS{
		"go.mod":      {Data: []byte("module shop.example/shop\n\ngo 1.27.0\n")},
		"outbox.yaml": {Data: []byte(catalogue)},
	}
}
