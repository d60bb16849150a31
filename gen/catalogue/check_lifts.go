package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// resolveLifts resolves the versions that a consumer lifts. It checks that the consumer also
// handles or lifts the next version of each.
func (k *checker) resolveLifts(c *consumerDraft) {
	lifted := k.eventList(c.liftedNames, c.Name+" lifts")
	for _, from := range lifted {
		pos := c.liftedNames[slices.IndexFunc(c.liftedNames, func(w word) bool {
			return w.text == from.Reference()
		})].pos
		next := strings.TrimSuffix(from.Reference(), from.TypeName()) +
			typeName(from.Name, from.Version+1)
		to := k.eventsByName[next]
		reached := to != nil &&
			(slices.Contains(c.Handles, to) || slices.Contains(lifted, to))
		switch {
		case slices.Contains(c.Handles, from):
			k.add(diag.New(diag.ConsumerLift, pos, "%s both handles and lifts %s", c.Name,
				from.Reference()).WithHelp("remove it from one of the lists"))
		case !reached:
			k.add(diag.New(diag.ConsumerLift, pos, "%s lifts %s to %s, which it does not handle",
				c.Name, from.Reference(), next).
				WithHelp("add %s to handles, or to lifts if there is a later version", next))
		default:
			c.Lifts = append(c.Lifts, &Lift{From: from, To: to})
		}
	}
}

// markCopyLifts marks the lifts that only copy fields, and so need no code from the consumer. The
// fields must have been resolved.
func (k *checker) markCopyLifts() {
	for _, c := range k.consumerDrafts {
		for _, l := range c.Lifts {
			l.Copied, l.Filled = copied(l.From, l.To)
		}
	}
}

// copied returns the fields that a lift copies from the previous version of an event, and the
// fields that get their defaults. The first result is nil if copies and defaults cannot fill the
// event.
func copied(from, to *Event) (fields []Copy, filled []*Field) {
	fields = []Copy{}
	hasRest := slices.ContainsFunc(from.Fields, func(f *Field) bool { return f.Rest })
	for _, f := range to.Fields {
		old := formerly(from.Fields, f)
		switch {
		case old == nil && hasRest && !f.Rest: // The rest field may hold the new field's value.
			return nil, nil
		case f.Const != nil:
		case old != nil && isSame(old, f):
			fields = append(fields, Copy{From: old, To: f})
		case old == nil && f.Default != nil && (f.Type.Go == nil || !f.Type.Go.IsText):
			filled = append(filled, f)
		case old != nil || !f.Type.Optional && !f.Rest:
			return nil, nil
		}
	}
	return fields, filled
}

// formerly returns the field of the previous version that corresponds to a field, or nil.
func formerly(fields []*Field, f *Field) *Field {
	for _, name := range append([]string{f.Name}, f.PreviousNames...) {
		i := slices.IndexFunc(fields, func(old *Field) bool { return old.Name == name })
		if i >= 0 {
			return fields[i]
		}
	}
	return nil
}

// isSame reports whether field a can be copied to field b: a is not a constant, and both have the
// same type and constraints.
func isSame(a, b *Field) bool {
	return a.Const == nil && a.Type.String() == b.Type.String() &&
		a.Constraints.equal(b.Constraints)
}
