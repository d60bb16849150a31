package convert

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outboxgen/outboxgen/internal/shape"
)

// jsonSchema validates the payloads that it writes. The catalogue checks those that it reads.
type jsonSchema struct{ schema *jsonschema.Schema }

// ParseJSONSchema compiles a JSON Schema, by default of draft 7. It never reads a file or a URL.
func ParseJSONSchema(text string, references []Source) (Schema, error) {
	const root = "registry:///(registered)"
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(loader(append(slices.Clip(references), Source{root, text})))
	c.UseRegexpEngine(compilePattern)
	s, err := c.Compile(root)
	return jsonSchema{s}, err
}

type loader []Source

// Load returns the reference with the longest name that matches the end of url.
func (sources loader) Load(url string) (any, error) {
	var best *Source
	for i, s := range sources {
		matches := url == s.Name || strings.HasSuffix(url, "/"+strings.TrimLeft(s.Name, "./"))
		if matches && (best == nil || len(s.Name) > len(best.Name)) {
			best = &sources[i]
		}
	}
	if best == nil {
		return nil, errors.New("it is not among the schema's references")
	}
	return jsonschema.UnmarshalJSON(strings.NewReader(best.Text))
}

// compilePattern lets a pattern that is not RE2, such as a lookahead, match everything.
func compilePattern(pattern string) (jsonschema.Regexp, error) {
	if re, err := regexp.Compile(pattern); err == nil {
		return re, nil
	}
	return regexp.Compile("")
}

// Decode implements Schema.
func (s jsonSchema) Decode(body []byte) ([]byte, string, error) {
	switch {
	case len(body) > maxBytes:
		return nil, "", errTooLarge
	case !json.Valid(body):
		return nil, "", errNotJSON
	}
	return body, s.schema.Title, nil
}

// Record implements Schema.
func (s jsonSchema) Record(string) (*Record, error) {
	encode := func(b []byte, v any, payload []byte) ([]byte, error) {
		err := s.schema.Validate(v)
		if err == nil {
			return append(b, payload...), nil
		}
		e, ok := errors.AsType[*jsonschema.ValidationError](err)
		if !ok {
			return nil, errors.New("violates the schema")
		}
		for len(e.Causes) == 1 || len(e.Causes) > 0 && e.ErrorKind.KeywordPath() == nil {
			e = e.Causes[0]
		}
		// The library's message quotes the value.
		_, pointer, _ := strings.Cut(e.SchemaURL, "#")
		keyword := pointer + "/" + strings.Join(e.ErrorKind.KeywordPath(), "/")
		if lack := lackIn(e); lack != nil {
			return nil, fmt.Errorf("violates #%s: %w", keyword, lack)
		}
		return nil, fmt.Errorf("violates #%s", keyword)
	}
	return &Record{Shape: jsonShapes{}.of(s.schema), encode: encode}, nil
}

// lackIn returns errUnknown or errSymbol if a cause of a violation is that the schema lacks a
// member or an enum value, and otherwise nil.
func lackIn(e *jsonschema.ValidationError) error {
	switch strings.Join(e.ErrorKind.KeywordPath(), "/") {
	case "additionalProperties":
		return errUnknown
	case "enum":
		return errSymbol
	}
	for _, cause := range e.Causes {
		if err := lackIn(cause); err != nil {
			return err
		}
	}
	return nil
}

// jsonShapes describes schemas by their types and members. It treats the rest, such as conditions,
// as allowing anything.
type jsonShapes map[*jsonschema.Schema]*shape.Type

func (all jsonShapes) of(s *jsonschema.Schema) *shape.Type {
	if all[s] != nil {
		return all[s]
	}
	t := &shape.Type{Kind: shape.JSON}
	all[s] = t
	var variants []*shape.Type
	switch choices := slices.Concat(s.OneOf, s.AnyOf); {
	case s.Bool != nil && !*s.Bool:
		t.Kind = shape.Never
	case s.Properties == nil && s.Ref != nil:
		all[s] = all.of(s.Ref)
	case s.Properties == nil && len(s.AllOf) == 1:
		all[s] = all.of(s.AllOf[0])
	case s.Properties == nil && choices != nil:
		for _, choice := range choices {
			variants = append(variants, all.of(choice))
		}
	default:
		for _, name := range typeNames(s) {
			variants = append(variants, all.ofType(s, name))
		}
	}
	if variants != nil {
		*t = anyOf(variants)
	}
	return all[s]
}

// allowedValues returns the values of enum or const, or nil.
func allowedValues(s *jsonschema.Schema) []any {
	switch {
	case s.Const != nil:
		return []any{*s.Const}
	case s.Enum != nil:
		return s.Enum.Values
	}
	return nil
}

func typeNames(s *jsonschema.Schema) (names []string) {
	switch {
	case s.Types != nil:
		return s.Types.ToStrings()
	case s.Properties != nil:
		return []string{"object"}
	}
	for _, v := range allowedValues(s) {
		names = append(names, strings.Replace(formOfValue(v), "list", "array", 1))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// anyOf returns a union. Its variants may be incomplete yet, so it does not copy them.
func anyOf(variants []*shape.Type) shape.Type {
	union, null := &shape.Type{Kind: shape.Union}, false
	for _, v := range variants {
		if v.Kind == shape.Nullable {
			v, null = v.Elem, true
		}
		if v.Kind != shape.Never {
			union.Fields = append(union.Fields, shape.Field{Type: v})
		}
	}
	if union.Fields == nil {
		union.Kind = shape.Never
	}
	if null {
		return *nullable(union)
	}
	return *union
}

func (all jsonShapes) ofType(s *jsonschema.Schema, name string) *shape.Type {
	switch name {
	case "null":
		return nullable(&shape.Type{Kind: shape.Never})
	case "boolean":
		return &shape.Type{Kind: shape.Bool}
	case "integer":
		return &shape.Type{Kind: shape.Integer, Min: whole(s.Minimum), Max: whole(s.Maximum)}
	case "number":
		return &shape.Type{Kind: shape.Float}
	case "array":
		items, _ := s.Items.(*jsonschema.Schema)
		if s.PrefixItems == nil && s.Items2020 != nil {
			items = s.Items2020
		}
		return &shape.Type{Kind: shape.List, Elem: all.orAny(items)}
	case "object":
		return all.object(s)
	}
	t := &shape.Type{Kind: shape.String}
	for _, v := range allowedValues(s) {
		if text, ok := v.(string); ok {
			t.Kind, t.Values = shape.Enum, append(t.Values, text)
		}
	}
	return t
}

func whole(r *big.Rat) *big.Int {
	if r == nil || !r.IsInt() {
		return nil
	}
	return r.Num()
}

func (all jsonShapes) orAny(s *jsonschema.Schema) *shape.Type {
	if s == nil {
		return &shape.Type{Kind: shape.JSON}
	}
	return all.of(s)
}

func (all jsonShapes) object(s *jsonschema.Schema) *shape.Type {
	t := &shape.Type{Kind: shape.Struct}
	if others, _ := s.AdditionalProperties.(*jsonschema.Schema); s.PatternProperties != nil {
		t.Elem = all.orAny(nil)
	} else if s.AdditionalProperties != false {
		t.Elem = all.orAny(others)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		f := shape.Field{Name: name, Type: all.of(s.Properties[name])}
		if !slices.Contains(s.Required, name) {
			f.Absent = shape.Optional
		}
		t.Fields = append(t.Fields, f)
	}
	return t
}
