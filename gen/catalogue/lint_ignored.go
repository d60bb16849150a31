package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/source"
)

// ignored is an outboxgen:ignore comment, which suppresses one lint rule on one line.
type ignored struct {
	rule string
	line int
	pos  diag.Pos
}

const ignoreHelp = "write # outboxgen:ignore RULE and the reason"

// removedLints are rules of earlier releases. A comment that ignores one is reported as unused, and
// not as an error, so that the catalogues of those releases can still be generated and compared.
var removedLints = []string{"LINT_KEY_SCOPE"}

// ignored parses the outboxgen:ignore comments, and reports invalid or unknown directives.
func (d *decoder) ignored(directives []source.Directive) []ignored {
	var all []ignored
	for _, c := range directives {
		words := strings.Fields(c.Text)
		switch {
		case words[0] != "outboxgen:ignore":
			d.add(diag.New(diag.KeyUnknown, c.Pos, "unknown comment %q", words[0]).
				WithHelp(ignoreHelp))
		case len(words) < 3:
			d.add(diag.New(diag.ValueEmpty, c.Pos, "the comment needs a rule and a reason").
				WithHelp(ignoreHelp))
		case !slices.Contains(lintRules(), words[1]) && !slices.Contains(removedLints, words[1]):
			d.add(ruleUnknown(words[1], c.Pos))
		default:
			all = append(all, ignored{rule: words[1], line: c.Line, pos: c.Pos})
		}
	}
	return all
}

// lintRules returns the rules that a comment can ignore, because what they report may be intended.
func lintRules() []string {
	var ids []string
	for _, r := range diag.Rules() {
		if r.Category == diag.CategoryLint {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

func ruleUnknown(rule string, pos diag.Pos) diag.Diagnostic {
	x := diag.New(diag.ValueUnknown, pos, "%q is not a lint rule, so it cannot be ignored", rule)
	if near := diag.Nearest(rule, lintRules()); near != "" {
		return x.WithHelp("did you mean %s?", near)
	}
	return x.WithHelp("outboxgen rules lists them")
}

// dropIgnoredLints removes the diagnostics that the catalogue's comments ignore, and reports
// comments that ignore nothing.
func (l *linter) dropIgnoredLints() {
	for _, c := range l.ignored {
		before := len(*l.list)
		*l.list = slices.DeleteFunc(*l.list, func(d diag.Diagnostic) bool {
			return d.Rule == c.rule && d.Pos.File == c.pos.File && d.Pos.Line == c.line
		})
		if len(*l.list) == before {
			l.list.Add(diag.New(diag.LintIgnoreUnused, c.pos, "%s reports nothing on line %d",
				c.rule,
				c.line).WithHelp("remove the comment"))
		}
	}
}
