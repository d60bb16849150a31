package exporter

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// publicTypes returns the types that events use, in the catalogue's order. With export.full it
// includes the other declared types, which may belong to jobs and endpoints.
func publicTypes(c *catalogue.Catalogue) []*catalogue.Type {
	used := map[*catalogue.Type]bool{}
	var pending []*catalogue.Type
	use := func(t *catalogue.Type) {
		if t != nil && !used[t] {
			used[t], pending = true, append(pending, t)
		}
	}
	useFields := func(fields []*catalogue.Field) {
		for _, f := range fields {
			for r := &f.Type; r != nil; r = r.Elem {
				use(r.Named)
			}
		}
	}
	for _, e := range c.Events {
		use(e.Payload)
		useFields(e.Fields)
	}
	for ; len(pending) > 0; pending = pending[1:] {
		useFields(pending[0].Fields)
		if u := pending[0].Union; u != nil {
			for _, m := range u.Members {
				use(m.Type)
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(c.Types), func(t *catalogue.Type) bool {
		return t.Owner != "" || !used[t] && !c.ExportFull && !c.TypesOnly()
	})
}

// eventHints returns the keys of each event that its schema does not cover.
func eventHints(c *catalogue.Catalogue, text *catalogue.Text) map[string]ordered {
	omitted := []string{"doc", "payload"}
	if !c.ExportFull {
		omitted = append(omitted, "retry", "reconcile")
	}
	hints := map[string]ordered{}
	if events := text.Root().Get("events"); events != nil {
		for _, p := range events.Value.Pairs {
			hints[p.Key.Text] = except(p.Value, omitted...)
		}
	}
	return hints
}

// settings returns the settings that affect messages or, with export.full, the rest of the
// catalogue.
func settings(c *catalogue.Catalogue, text *catalogue.Text) (all ordered) {
	if c.ExportFull {
		return except(text.Root(), "types", "events", "include", "breaking", "export")
	}
	for _, p := range text.Root().Pairs {
		switch key := p.Key.Text; {
		case key == "outboxgen", key == "service", key == "json", key == "topics", key == "schemas":
			all = append(all, member{key, jsonOf(p.Value)})
		case c.Scope != "" && (key == "propagate" || key == "scope"): // they say whose a key is
			all = append(all, member{key, jsonOf(p.Value)})
		case key == "defaults" && p.Value.Get("topic") != nil:
			all = append(all, member{key, object{"topic": p.Value.Get("topic").Value.Text}})
		}
	}
	return all
}
