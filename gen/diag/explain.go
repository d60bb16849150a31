package diag

import (
	_ "embed"
	"fmt"
	"io"
	"strings"
)

// examples has a diagnostic below a line "=== RULE" for each rule that checks one catalogue or
// compares two. A test in package catalogue writes it from the test cases of those rules.
//
//go:embed examples.txt
var examples string

// Example returns a formatted example diagnostic for a rule, or "" if there is none.
func Example(rule string) string {
	all := strings.ReplaceAll(examples, "\r\n", "\n") // Git on Windows may check out CRLF.
	_, rest, _ := strings.Cut("\n"+all, "\n=== "+rule+"\n")
	text, _, _ := strings.Cut(rest, "\n=== ")
	return strings.TrimSuffix(text, "\n")
}

const rulesIntroduction = `# Rules

These are the rules that outboxgen checks. An error stops code generation; a warning or a hint
(info) does not. The json, source, topology, storage and exception rules apply to
[changes between two catalogues](../guides/evolution.md); their errors fail ` + "`outboxgen breaking`" + `.

` + "```sh" + `
outboxgen rules                      # lists the rules
outboxgen explain EVENT_KEY_FIELD    # describes a rule and shows an example
` + "```\n"

// WriteRulesMarkdown writes docs/reference/rules.md. It leaves the examples to "outboxgen explain".
func WriteRulesMarkdown(w io.Writer) error {
	var b strings.Builder
	b.WriteString(rulesIntroduction)
	category := Category("")
	for _, r := range rules {
		if r.Category != category {
			category = r.Category
			fmt.Fprintf(&b, "\n## %s\n", category)
		}
		fmt.Fprintf(&b, "\n### %s\n\n%s: %s.\n", r.ID, r.Severity, r.Purpose)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
