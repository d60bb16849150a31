package importer

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// A warning about a schema is of use when the schema's declaration enters the catalogue. After
// that the team has settled it, and repeating it would hide the warnings about real changes.

func assumption(pos diag.Pos, format string, args ...any) diag.Diagnostic {
	return diag.New(diag.SchemaAssumed, pos, format, args...)
}

// noteNew records that the catalogue gains or changes the declaration of a schema. That includes
// the schemas that it refers to, unless they have named types, which are noted separately.
func (c *converter) noteNew(n *node) {
	if n == nil || n.doc == nil || c.isNoted[n] {
		return
	}
	c.isNoted[n] = true

	for _, inner := range n.children {
		if inner.key != "$defs" && inner.key != "definitions" {
			c.noteNew(inner)
		}
	}
	if ref := n.get("$ref"); ref != nil {
		if target, err := c.resolve(ref); err == nil && !c.isTypeOrigin[target] {
			c.noteNew(target)
		}
	}
}

// noteNewEvent is noteNew for a message, its channel and the fields of its payload.
func (c *converter) noteNewEvent(e *event) {
	c.noteNew(e.at)
	c.noteNew(e.shape.origin)
	if e.channel != nil {
		c.isNoted[e.channel] = true
		c.noteNew(c.dereference(e.channel).get("bindings"))
	}
	if d := e.ownStruct(); d != nil {
		c.noteNewType(d)
	}
}

// noteNewType is noteNew for a type and its fields.
func (c *converter) noteNewType(d *declaration) {
	c.noteNew(d.origin)
	for _, f := range d.fields {
		c.noteNew(f.at)
	}
}

// dropWarningsOfOmitted leaves a first import with the warnings about the messages that it has
// chosen.
func (c *converter) dropWarningsOfOmitted() {
	for _, e := range c.events {
		c.noteNewEvent(e)
	}
	for _, d := range c.types {
		c.noteNewType(d)
	}
	c.noteImports()
	c.dropSettledWarnings()
}

// noteImports is noteNew for the import statements of the recorded .proto files.
func (c *converter) noteImports() {
	for _, statement := range c.imports {
		c.noteNew(statement)
	}
}

// dropSettledWarnings removes the warnings about schemas that noteNew has not recorded.
func (c *converter) dropSettledWarnings() {
	isNew := map[diag.Pos]bool{}
	for n := range c.isNoted {
		isNew[n.pos()] = true
	}
	c.list = slices.DeleteFunc(c.list, func(d diag.Diagnostic) bool {
		return d.Severity != diag.Error && !isNew[d.Pos]
	})
}
