package convert

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// Difference is a way in which an event and a schema disagree.
type Difference struct {
	// Problem reports that a written value would be lost or refused, or that no message can be
	// read. Other differences are rounding, or concern only some received messages.
	Problem bool
	Path    string // such as lines[].sku; empty for the whole payload
	Message string
}

func (d Difference) String() string {
	if d.Path == "" {
		return "the payload " + d.Message
	}
	return d.Path + " " + d.Message
}

// Compare returns the differences between an event and a record, problems first.
func Compare(event *shape.Payload, r *Record) []Difference {
	return newComparison(event.Received).types(event.Root, r.Shape)
}

// maxDifferences bounds the result, since types that share others have exponentially many paths.
const maxDifferences = 50

type differences []Difference

func (all *differences) add(problem bool, path, format string, args ...any) {
	*all = append(*all, Difference{problem, path, fmt.Sprintf(format, args...)})
}

func (all *differences) addBelow(step string, inner differences) {
	for _, d := range inner {
		d.Path = join(step, d.Path)
		*all = append(*all, d)
	}
}

func (all differences) problems() (n int) {
	for n < len(all) && all[n].Problem {
		n++
	}
	return n
}

// comparison compares types of the catalogue, named ours, with those of a schema, named theirs.
type comparison struct {
	reading  bool
	done     map[[2]*shape.Type]differences
	resolved map[*shape.Type]*shape.Type // replaces the schema's structs; see CompareResolved
}

func newComparison(reading bool) comparison {
	return comparison{reading, map[[2]*shape.Type]differences{}, map[*shape.Type]*shape.Type{}}
}

func (c comparison) types(ours, theirs *shape.Type) differences {
	pair := [2]*shape.Type{ours, theirs}
	if known, ok := c.done[pair]; ok {
		return known
	}
	c.done[pair] = nil
	var problems, others differences
	for _, d := range c.compare(ours, theirs) {
		if d.Problem && !slices.Contains(problems, d) {
			problems = append(problems, d)
		} else if !d.Problem && !slices.Contains(others, d) {
			others = append(others, d)
		}
	}
	all := append(problems, others...)
	c.done[pair] = all[:min(len(all), maxDifferences)]
	return c.done[pair]
}

// direction returns the writer's type and the reader's.
func (c comparison) direction(ours, theirs *shape.Type) (from, to *shape.Type) {
	if c.reading {
		return theirs, ours
	}
	return ours, theirs
}

func (c comparison) compare(ours, theirs *shape.Type) (all differences) {
	theirs = unpackedShape(ours, cmp.Or(c.resolved[theirs], theirs))
	if other := alternative(theirs, ours); other != nil && (c.reading || other.Kind == shape.Map) {
		theirs = other
	}
	from, to := c.direction(ours, theirs)
	switch {
	case to.Kind == shape.JSON, from.Kind == shape.Never, theirs.Kind == shape.JSON:
	case withoutNull(theirs).Kind == shape.JSON:
	case ours.Kind == shape.JSON:
		all.add(false, "", "has type json, so only some of its values fit the schema")
	case ours.Kind == shape.Nullable || theirs.Kind == shape.Nullable:
		if to.Kind != shape.Nullable {
			all.add(!c.reading, "", "can be null %s", c.sides("but not"))
		}
		all = append(all, c.types(withoutNull(ours), withoutNull(theirs))...)
	case ours.Kind == shape.Union || theirs.Kind == shape.Union:
		return c.unions(ours, theirs)
	case form(ours) == "object" && form(theirs) == "object":
		return c.objects(ours, theirs)
	case ours.Kind == shape.List && theirs.Kind == shape.List:
		all.addBelow("[]", c.types(ours.Elem, theirs.Elem))
	default:
		return c.scalars(ours, theirs)
	}
	return all
}

// sides returns, for example, "in the catalogue, but not in the schema", with the writer first.
func (c comparison) sides(but string) string {
	if c.reading {
		return "in the schema, " + but + " in the catalogue"
	}
	return "in the catalogue, " + but + " in the schema"
}

func withoutNull(t *shape.Type) *shape.Type {
	if t.Kind == shape.Nullable {
		return t.Elem
	}
	return t
}

// form returns the JSON type of t's values. For a schema's integer, that is a number.
func form(t *shape.Type) string {
	switch t.Kind {
	case shape.Nullable:
		return "null"
	case shape.Bool:
		return "boolean"
	case shape.Integer, shape.Float:
		return "number"
	case shape.List:
		return "list"
	case shape.Struct, shape.Map:
		return "object"
	case shape.Union, shape.JSON, shape.Never:
		return string(t.Kind)
	}
	return "string"
}

func (c comparison) scalars(ours, theirs *shape.Type) (all differences) {
	from, to := c.direction(ours, theirs)
	isText := form(ours) == "string" || ours.Quoted
	switch {
	case theirs.Kind == shape.String && isText: // any text survives in a string
	case ours.Kind == shape.String && form(theirs) == "string" && c.reading:
	case ours.Kind == shape.Decimal && form(theirs) == "number" && c.reading:
	case ours.Kind == shape.Decimal && theirs.Kind == shape.Integer && theirs.Quoted:
		all.add(false, "", "must be an integer from %s", limits(theirs))
	case ours.Kind == shape.Integer && theirs.Kind == shape.Decimal &&
		alternative(theirs, ours) != nil:
		return c.scalars(ours, alternative(theirs, ours))
	case ours.Quoted && theirs.Kind == shape.Integer && !theirs.Quoted && !c.reading:
		all.add(true, "", "is a string in the catalogue, but a number in the schema")
	case from.Kind == shape.Integer && to.Kind == shape.Float && !ours.Quoted,
		from.Kind == to.Kind && (to.Kind == shape.Integer || to.Kind == shape.Bytes):
		if exceeds(from, to) && (!c.reading || from.Max != nil || to.Kind == shape.Bytes) {
			all.add(!c.reading, "", "%s", c.ranges(from, to))
		}
	case ours.Kind == shape.Integer && theirs.Kind == shape.Float && c.reading:
		all.add(false, "", "can have a fraction %s", c.sides("but not"))
	case ours.Kind != theirs.Kind:
		all.add(true, "", "has type %s in the catalogue, but %s in the schema", ours.Kind,
			theirs.Kind)
	case ours.Kind == shape.Enum && !to.Open:
		lacking := slices.DeleteFunc(slices.Clone(from.Values),
			func(v string) bool { return slices.Contains(to.Values, v) })
		if len(lacking) > 0 {
			all.add(!c.reading || len(lacking) == len(from.Values), "", "has the values %q %s",
				lacking, c.sides("but not"))
		}
	case theirs.Loss != "" && !c.reading:
		all.add(false, "", "%s", theirs.Loss)
	}
	return all
}

func exceeds(from, to *shape.Type) bool {
	low := from.Min
	if low == nil && from.Kind == shape.Bytes {
		low = new(big.Int)
	}
	return to.Min != nil && (low == nil || low.Cmp(to.Min) < 0) ||
		to.Max != nil && (from.Max == nil || from.Max.Cmp(to.Max) > 0)
}

func (c comparison) ranges(from, to *shape.Type) string {
	subject, keys := "values", "min and max"
	if to.Kind == shape.Bytes {
		subject, keys = "lengths", "min_length and max_length"
	}
	text := fmt.Sprintf("has the %s %s %s", subject, limits(from), c.sides("but "+limits(to)))
	if c.reading {
		return text
	}
	return text + "; set " + keys
}

func limits(t *shape.Type) string {
	text := func(n *big.Int) string {
		if n == nil {
			return "any"
		}
		return n.String()
	}
	return text(t.Min) + " to " + text(t.Max)
}
