package diag

import (
	"cmp"
	"fmt"
	"slices"
)

// Severity is the seriousness of a diagnostic.
type Severity int

// The severities, most severe first. Only an Error prevents code generation.
const (
	Error Severity = iota
	Warning
	Info
)

// String returns error, warning or info.
func (s Severity) String() string {
	switch s {
	case Error:
		return "error"
	case Warning:
		return "warning"
	default:
		return "info"
	}
}

// Diagnostic describes a problem, its position and its fix.
type Diagnostic struct {
	Pos      Pos
	Severity Severity
	Rule     string // the ID of one of Rules
	Message  string
	Help     string // a suggested fix, or ""
	Related  []Related

	// The following fields are mainly for machine-readable output, and empty for most rules.

	Subject string   // the changed item, such as order.placed@1.note
	Breaks  []string // whom a change breaks, such as "old readers"
	Drift   Drift    // how a file differs from the generated output
}

// Drift describes how a file on disk differs from the generated output.
type Drift string

// The kinds of drift. A stale file is unedited, but the catalogue or outboxgen has changed.
const (
	DriftEdited   Drift = "edited"
	DriftMissing  Drift = "missing"
	DriftLeftOver Drift = "left over"
	DriftStale    Drift = "stale"
)

// Related is a secondary position of a diagnostic, such as an earlier declaration.
type Related struct {
	Pos     Pos
	Message string
}

// New returns a diagnostic with the rule's severity. An unknown rule has severity Error.
func New(rule string, pos Pos, format string, args ...any) Diagnostic {
	return Diagnostic{Pos: pos, Severity: SeverityOf(rule), Rule: rule,
		Message: fmt.Sprintf(format, args...)}
}

// WithHelp returns d with a suggested fix.
func (d Diagnostic) WithHelp(format string, args ...any) Diagnostic {
	d.Help = fmt.Sprintf(format, args...)
	return d
}

// WithRelated returns d with a secondary position.
func (d Diagnostic) WithRelated(pos Pos, format string, args ...any) Diagnostic {
	d.Related = append(slices.Clip(d.Related), Related{Pos: pos,
		Message: fmt.Sprintf(format, args...)})
	return d
}

// List is the diagnostics of a run.
type List []Diagnostic

// Add appends diagnostics.
func (l *List) Add(ds ...Diagnostic) { *l = append(*l, ds...) }

// HasErrors reports whether there is a diagnostic of severity Error.
func (l List) HasErrors() bool {
	return slices.ContainsFunc(l, func(d Diagnostic) bool { return d.Severity == Error })
}

// Sort orders the list by position and severity, and removes diagnostics that repeat a rule,
// message and position.
func (l *List) Sort() {
	slices.SortStableFunc(*l, compare)
	*l = slices.CompactFunc(*l, func(a, b Diagnostic) bool { return compare(a, b) == 0 })
}

func compare(a, b Diagnostic) int {
	return cmp.Or(
		cmp.Compare(a.Pos.File, b.Pos.File),
		cmp.Compare(a.Pos.Line, b.Pos.Line),
		cmp.Compare(a.Pos.Column, b.Pos.Column),
		cmp.Compare(a.Severity, b.Severity),
		cmp.Compare(a.Rule, b.Rule),
		cmp.Compare(a.Message, b.Message),
	)
}

// MaxPrinted limits the diagnostics in human-readable output. JSON and SARIF include all of them.
const MaxPrinted = 50

// printed splits the list into at most MaxPrinted sorted diagnostics to print, and the rest. It
// prefers the more severe ones, so that a hint never displaces an error.
func (l List) printed() (shown, hidden List) {
	shown = slices.Clone(l)
	shown.Sort()
	if len(shown) <= MaxPrinted {
		return shown, nil
	}
	slices.SortStableFunc(shown, func(a, b Diagnostic) int {
		return cmp.Compare(a.Severity,
			b.Severity)
	})
	shown, hidden = shown[:MaxPrinted:MaxPrinted], shown[MaxPrinted:]
	shown.Sort()
	return shown, hidden
}
