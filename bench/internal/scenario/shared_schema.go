package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/bench/internal/report"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// generateAfterSharedEdit measures how the processor time of generate grows with the number of
// events in one .proto file, when that file has been edited.
func generateAfterSharedEdit(ctx context.Context, l *lab.Lab) (report.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	dir, err := tempdir.New("outboxgen-bench-schema-")
	if err != nil {
		return report.Result{}, fmt.Errorf("bench: shared-schema: %w", err)
	}
	defer func() { _ = dir.Remove() }()
	binary := dir.Join("outboxgen")
	if _, err := runProgram(ctx, "", "go", "build", "-o", binary,
		"github.com/outboxgen/outboxgen/cmd/outboxgen"); err != nil {
		return report.Result{}, err
	}

	var variants []func() (float64, error)
	for _, events := range []int{50, 500} {
		p := &protoProject{binary: binary, dir: dir.Join(fmt.Sprint(events)), events: events}
		if err := p.create(ctx); err != nil {
			return report.Result{}, fmt.Errorf("bench: shared-schema: %w", err)
		}
		variants = append(variants, func() (float64, error) { return p.editAndGenerate(ctx) })
	}
	times, err := interleave(lab.Pick(l, 9, 3), variants...)
	if err != nil {
		return report.Result{}, err
	}
	return report.Result{Claims: []report.Claim{{
		What: "outboxgen generate after an edit to a shared .proto file: processor time, " +
			"500 events against 50",
		Values: times[1].Over(times[0]), Unit: "×", Bound: report.AtMost(15),
		Detail: fmt.Sprintf("%.2f s against %.2f s", times[1].Median(), times[0].Median()),
	}}}, nil
}

// protoProject is a module whose events are all the messages of one file.
type protoProject struct {
	binary, dir   string
	events, edits int
}

func (p *protoProject) create(ctx context.Context) error {
	if err := os.Mkdir(p.dir, 0o700); err != nil {
		return err
	}
	if err := p.write("go.mod", "module shop.example/shop\n\ngo 1.27.0\n"); err != nil {
		return err
	}
	if err := p.write("shop.proto", p.definition()); err != nil {
		return err
	}

	_, err := runProgram(ctx, p.dir, p.binary, "import", "--framing", "none", "--topic", "shop",
		"--out", "outbox.yaml", "shop.proto")
	if err != nil {
		return err
	}
	_, err = runProgram(ctx, p.dir, p.binary, "generate")
	return err
}

// editAndGenerate changes a comment of the file, and returns the processor seconds of generate.
func (p *protoProject) editAndGenerate(ctx context.Context) (float64, error) {
	p.edits++
	if err := p.write("shop.proto", p.definition()); err != nil {
		return 0, err
	}
	r, err := runProgram(ctx, p.dir, p.binary, "generate")
	if err != nil {
		return 0, err
	}
	if !strings.Contains(r.output, "outbox_schemas.gen.go") {
		return 0, fmt.Errorf("bench: generate has not noticed the edit:\n%s", r.output)
	}
	return r.processor.Seconds(), nil
}

func (p *protoProject) definition() string {
	var b strings.Builder
	fmt.Fprintf(&b, "syntax = \"proto3\";\npackage shop;\n// Revision %d.\n", p.edits)
	b.WriteString("message Money { int64 cents = 1; string currency = 2; }\n")
	for n := range p.events {
		fmt.Fprintf(&b, "\n// An order of kind %d.\nmessage Order%[1]dPlaced {\n"+
			"  string id = 1;\n  Money total = 2;\n  string note = 3;\n"+
			"  repeated string tags = 4;\n}\n", n)
	}
	return b.String()
}

func (p *protoProject) write(name, text string) error {
	return os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600)
}
