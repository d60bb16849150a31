// Package verify has the checks that the verify command makes of a database and a broker. Package
// operate adds the checks of a program's own wiring, and prints the results.
package verify

import (
	"slices"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Checker runs checks. Its methods pass their findings to Report and Warn. Those that return an
// error do so only if the verification cannot continue.
type Checker struct {
	Store *parts.Store
	// Report receives the result of a check, which has passed if there are no problems.
	Report func(check string, problems ...string)
	// Warn receives findings that do not change the exit code. It does nothing if there are none.
	Warn func(check string, warnings ...string)
}

// FindingsOf returns a finding for each message.
func FindingsOf(severity transport.Severity, messages ...string) (found []transport.Finding) {
	for _, message := range messages {
		found = append(found, transport.Finding{Severity: severity, Message: message})
	}
	return found
}

// HasProblem reports whether any finding is more than a warning.
func HasProblem(found []transport.Finding) bool {
	return slices.ContainsFunc(found,
		func(f transport.Finding) bool { return f.Severity != transport.Warning })
}

// ReportFindings passes findings to Report and Warn.
func (c Checker) ReportFindings(check string, found []transport.Finding) {
	var problems, warnings []string
	for _, f := range found {
		if f.Severity == transport.Warning {
			warnings = append(warnings, f.String())
		} else {
			problems = append(problems, f.String())
		}
	}
	c.Report(check, problems...)
	c.Warn(check, warnings...)
}
