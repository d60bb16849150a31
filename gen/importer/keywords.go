package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/big"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// part is one schema object, without its references and combinators.
type part struct {
	*node
	limits *jsonschema.Schema // its assertions, compiled
}

var (
	numberKeywords = strings.Fields(
		"minimum maximum exclusiveMinimum exclusiveMaximum multipleOf format")
	// keywordsOf lists the keywords that describe each JSON type.
	keywordsOf = map[string][]string{
		kindInteger: numberKeywords,
		kindNumber:  numberKeywords,
		kindString:  strings.Fields("minLength maxLength pattern format contentEncoding"),
		kindArray:   strings.Fields("items prefixItems minItems maxItems"),
		kindObject: strings.Fields("properties required additionalProperties patternProperties " +
			"minProperties maxProperties"),
	}
	// assertions are the keywords that the schema library checks and compiles.
	assertions = strings.Fields("type minimum maximum exclusiveMinimum exclusiveMaximum " +
		"multipleOf minLength maxLength minItems maxItems minProperties maxProperties")
	// restrictions are the keywords that have no counterpart in a catalogue.
	restrictions = strings.Fields("not if contains uniqueItems propertyNames dependencies " +
		"dependentRequired dependentSchemas unevaluatedItems unevaluatedProperties contentSchema " +
		"extends disallow divisibleBy")
	// containers has the JSON type of the keywords that the library does not see.
	containers = map[string]string{
		"properties": kindObject, "patternProperties": kindObject, "enum": kindArray,
		"allOf": kindArray, "anyOf": kindArray, "oneOf": kindArray, "prefixItems": kindArray,
	}
)

// describes reports whether the part has keywords for a JSON type, or for any if kind is "".
func (p part) describes(kind string) bool {
	if kind == "" {
		return slices.ContainsFunc(kinds, p.describes)
	}
	return p.first(keywordsOf[kind]...) != nil
}

// compile checks a schema's own keywords. It reports invalid ones and returns nil.
func (c *converter) compile(n *node) *jsonschema.Schema {
	own, draft := map[string]any{}, jsonschema.Draft7 // Later drafts have the same assertions.
	for _, k := range n.children {
		switch {
		case containers[k.key] != "" && containers[k.key] != k.kind:
			c.raw(k, "%q is not an %s", k.key, containers[k.key])
			return nil
		case slices.Contains(restrictions, k.key) &&
			(k.text != "false" || k.key != "not" && k.key != "uniqueItems"):
			c.unchecked(k)
		case k.key == "required" && k.kind != kindArray && k.text != "false": // as in draft 3
			c.unchecked(k)
		case slices.Contains(assertions, k.key):
			if own[k.key] = k.value(); k.kind == kindBoolean { // exclusiveMinimum: true
				draft = jsonschema.Draft4
			}
		}
	}
	key, _ := json.Marshal(own) // It was parsed from JSON.
	if s := c.compiled[string(key)]; s != nil || !c.spend(n, 200) {
		return s
	}
	const location = "urn:outboxgen:schema"
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(draft)
	err := compiler.AddResource(location, own)
	if err == nil {
		c.compiled[string(key)], err = compiler.Compile(location)
	}
	if err != nil {
		k := invalidKeyword(n, err)
		c.raw(k, "%q is not valid JSON Schema", k.key)
	}
	return c.compiled[string(key)]
}

// invalidKeyword returns the member of n that the metaschema rejected, or else n.
func invalidKeyword(n *node, err error) *node {
	var invalid *jsonschema.SchemaValidationError
	var cause *jsonschema.ValidationError
	if errors.As(err, &invalid) && errors.As(invalid.Err, &cause) {
		for _, k := range n.children {
			for _, e := range cause.Causes {
				if len(e.InstanceLocation) > 0 && e.InstanceLocation[0] == k.key {
					return k
				}
			}
		}
	}
	return n
}

// ownShape returns the shape that a schema's own keywords describe.
func (c *converter) ownShape(p part) shape {
	types, values := []string{""}, p.get("enum").all()
	if k := p.get("const"); k != nil {
		values = []*node{k}
	}
	if p.limits.Types != nil {
		types = p.limits.Types.ToStrings()
		values = c.quoteValues(values, types)
	} else if values != nil {
		types = append([]string{kindNull}, kinds...)
	}
	values = slices.DeleteFunc(slices.Clone(values), func(v *node) bool {
		isInvalid := p.limits.Validate(v.value()) != nil
		if isInvalid && v.kind != kindNull {
			c.assumed(v, "the value %q violates the rest of its schema, and is left out", v.text)
		}
		return isInvalid
	})
	s := shape{origin: p.node}
	for _, kind := range types {
		a := alternative{kind: kind, origin: p.node}
		for _, v := range values {
			if _, ok := commonKind(kind, v.kind); ok && !isFraction(v, kind) {
				a.values = append(a.values, canonical(v))
			}
		}
		if p.describes(kind) || a.values != nil {
			a.parts = []part{p}
		}
		// A type that lists null allows it even if the enum forgets to.
		if values == nil || a.values != nil || kind == kindNull && p.limits.Types != nil {
			s.alternatives = append(s.alternatives, a)
		}
	}
	return s
}

// isFraction reports whether kind is that of integers, and v is not one.
func isFraction(v *node, kind string) bool {
	return kind == kindInteger && strings.Contains(canonical(v), "/")
}

// quoteValues converts numbers and booleans in an enum of strings, where YAML needed quotes.
func (c *converter) quoteValues(values []*node, types []string) []*node {
	if !slices.Contains(types, kindString) {
		return values
	}
	values = slices.Clone(values)
	for i, v := range values {
		isAllowed := func(kind string) bool { _, ok := commonKind(kind, v.kind); return ok }
		if (v.is(kindNumber) || v.is(kindBoolean)) && !slices.ContainsFunc(types, isAllowed) {
			quoted := *v
			quoted.kind, quoted.text = kindString, cmp.Or(v.written, v.text)
			values[i] = &quoted
			c.assumed(v, "the enum value %s is read as a string, as its type requires", quoted.text)
		}
	}
	return values
}

// canonical returns a text that is equal for equal scalars of one type.
func canonical(v *node) string {
	if v.kind == kindNumber {
		if x, ok := new(big.Rat).SetString(v.text); ok {
			return x.RatString()
		}
	}
	if v.kind == kindNull {
		return ""
	}
	return v.text
}
