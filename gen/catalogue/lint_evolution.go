package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// lintClosedEnums reports the enums in the service's own events that are closed only by default.
func (l *linter) lintClosedEnums() {
	sent := typeSet{}
	for _, e := range l.Events {
		if !e.External {
			sent.addFields(e.Fields)
		}
	}
	for _, t := range l.typeDrafts {
		if t.Enum != nil && !t.saysOpen && (sent[t.Type] || l.TypesOnly()) {
			l.list.Add(diag.New(diag.LintEnumClosed, t.Pos,
				"%s is closed, so deployed readers would reject a new value", t.Name).
				WithHelp("add open: true, or open: false if it will never grow"))
		}
	}
}

// lintDeprecatedEvents reports consumers that still handle or lift a deprecated event.
func (l *linter) lintDeprecatedEvents() {
	for _, c := range l.Consumers {
		for _, e := range c.Received() {
			if e.Deprecated != "" {
				l.list.Add(diag.New(diag.LintEventDeprecated, c.Pos,
					"%s handles %s, which is deprecated: %q", c.Name, e.Reference(), e.Deprecated).
					WithHelp("once no such messages remain, stop handling it; remove an event of " +
						"your own in the same change"))
			}
		}
	}
}

// lintSchemaNames reports derived schemas that cannot be compiled together.
func (l *linter) lintSchemaNames() {
	first := map[[2]string]*Event{} // by codec and full name
	for _, e := range l.Events {
		if !slices.ContainsFunc(l.Exports, func(x Export) bool { return e.ExportsAs(x.Format) }) {
			continue
		}
		for _, name := range e.derivation.declared {
			key := [2]string{e.Schema.Codec, name}
			if first[key] == nil {
				first[key] = e
				continue
			}
			l.list.Add(diag.New(diag.LintSchemaPackage, e.Pos,
				"the exported schemas of %s and %s both declare %s, so they do not compile "+
					"together", first[key].TypeName(), e.TypeName(), name).
				WithHelp("set export.package before you register them; it renames the schemas " +
					"of events without a schema.record"))
		}
	}
}
