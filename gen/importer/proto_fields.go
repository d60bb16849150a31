package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// protoTypes maps scalars and well-known messages to catalogue types.
var protoTypes = map[string]string{
	"bool": "bool", "string": "string", "bytes": "bytes", "float": "float64", "double": "float64",
	"int32": "int32", "sint32": "int32", "sfixed32": "int32", "uint32": "uint32",
	"int64": "int64", "sint64": "int64", "sfixed64": "int64", "uint64": "uint64",
	"fixed32": "uint32", "fixed64": "uint64",

	"google.protobuf.BoolValue": "bool", "google.protobuf.StringValue": "string",
	"google.protobuf.FloatValue": "float64", "google.protobuf.DoubleValue": "float64",
	"google.protobuf.Int32Value": "int32", "google.protobuf.UInt32Value": "uint32",
	"google.protobuf.Int64Value": "int64", "google.protobuf.UInt64Value": "uint64",
	"google.protobuf.Timestamp": "timestamp", "google.protobuf.Duration": "duration",
	"google.protobuf.Struct": "{string: json}", "google.protobuf.ListValue": "[json]",
	"google.protobuf.BytesValue": "bytes", "google.protobuf.Value": "json",
	"google.type.Date": "date", "google.type.Decimal": "decimal",
	"confluent.type.Decimal": "decimal",
}

// protoField is a field of a message.
type protoField struct {
	*statement
	label, typeName, name string // the label of a map is map
}

// These match a statement's tokens, joined by spaces, before its options.
var (
	fieldSyntax = regexp.MustCompile(`^(?:(optional|required|repeated) )?` +
		`([\w.]+(?: \.[\w.]*|\b\. [\w.]+)*) (\w+) = \w+$`)
	mapSyntax    = regexp.MustCompile(`^(map) < \w+ , ([\w. ]+) > (\w+) = \w+$`)
	reservedName = regexp.MustCompile(`^["']?[A-Za-z_]\w*["']?$`) // an edition has no quotes
	symbolSyntax = regexp.MustCompile(`^\w+ = (- ?)?\w+$`)
)

// head returns a statement's text before its options.
func (s *statement) head() string {
	head, _, _ := strings.Cut(strings.Join(s.tokens, " "), " [ ")
	return head
}

// option returns the value of an option in brackets or in the statement's block, or "". A name such
// as features.field_presence is also found in the form features = {field_presence: IMPLICIT}.
func (s *statement) option(name string) string {
	for _, inner := range append([]*statement{s}, s.body...) {
		if inner != s && inner.token(0) != "option" {
			continue
		}
		for i, t := range inner.tokens {
			startsOption := t == "[" || t == "," || i == 0 && t == "option"
			if !startsOption || inner.token(i+2) != "=" {
				continue
			}
			if inner.token(i+1) == name {
				return inner.valueAt(i + 3)
			}
			if member, isInside := strings.CutPrefix(name, inner.token(i+1)+"."); isInside {
				if n := slices.Index(inner.tokens[i:], member); n >= 0 {
					return inner.valueAt(i + n + 2)
				}
			}
		}
	}
	return ""
}

// valueAt returns a token. If it is a string, it is joined with the strings that follow it.
func (s *statement) valueAt(i int) string {
	isString := func(t string) bool { return t != "" && (t[0] == '"' || t[0] == '\'') }
	value := s.token(i)
	for i++; isString(value) && isString(s.token(i)); i++ {
		value = value[:len(value)-1] + s.token(i)[1:]
	}
	return value
}

// reservedNames returns the names that a message or an enum reserves.
func (s *statement) reservedNames() (names []string) {
	for _, inner := range s.body {
		if inner.token(0) != "reserved" || !reservedName.MatchString(inner.token(1)) {
			continue
		}
		for _, t := range inner.tokens[1:] {
			if reservedName.MatchString(t) {
				names = append(names, strings.Trim(t, `"'`))
			}
		}
	}
	return names
}

// protoFields returns the fields of a message, including those of its oneofs.
func (c *converter) protoFields(message *statement) (all []protoField) {
	for _, s := range message.body {
		m := mapSyntax.FindStringSubmatch(s.head())
		if m == nil {
			m = fieldSyntax.FindStringSubmatch(s.head())
		}
		switch {
		case s.token(0) == "oneof" && s.hasBlock:
			all = append(all, c.protoFields(s)...)
		case m != nil && m[2] == "group" && s.hasBlock:
			all = append(all, protoField{s, m[1], m[3], strings.ToLower(m[3])})
		case s.hasBlock, slices.Contains([]string{"option", "reserved", "extensions"}, s.token(0)):
		case m == nil || !isJSONName(m[3]) || !s.endsAfterOptions():
			c.fail(s.at.pos(), "invalid Protobuf: expected a field, such as string name = 1;")
		default:
			all = append(all, protoField{s, m[1], strings.ReplaceAll(m[2], " ", ""), m[3]})
		}
	}
	return all
}

// endsAfterOptions reports whether nothing follows the first list of options, as another field
// would if a semicolon were missing.
func (s *statement) endsAfterOptions() bool {
	depth := 0
	for i, t := range s.tokens {
		if t == "[" {
			depth++
		} else if t == "]" {
			if depth--; depth == 0 {
				return i == len(s.tokens)-1
			}
		}
	}
	return true
}

func (c *converter) protoSymbols(enum *statement) (all []string) {
	for _, s := range enum.body {
		switch {
		case s.token(0) == "option", s.token(0) == "reserved":
		case !symbolSyntax.MatchString(s.head()) || !s.endsAfterOptions():
			c.fail(s.at.pos(), "invalid Protobuf: expected an enum value, such as PAID = 1;")
		default:
			all = append(all, s.token(0))
		}
	}
	return all
}

func (c *converter) protoMessage(def *definition) typeRef {
	if c.declared[def.key()] != nil {
		return c.declare(def.key(), naming{}, def.at, nil)
	}
	fields := c.protoFields(def.statement)
	if !c.spend(def.at, 50*len(def.statement.body)) || fields == nil {
		return emptyRecord
	}
	return c.declare(def.key(), def.naming(), def.at, func(d *declaration) {
		taken := newNames()
		for _, f := range fields {
			d.fields = append(d.fields, c.protoField(f, def, taken))
		}
		d.reserved = reservedFieldNames(def.statement, d.fields)
	})
}

// reservedFieldNames returns the names that a message's reserved fields have in a catalogue. It
// leaves out a name that one of the current fields has there.
func reservedFieldNames(message *statement, fields []*field) (names []string) {
	for _, reserved := range message.reservedNames() {
		name := fieldName(reserved)
		hasName := func(f *field) bool { return f.name == name || f.jsonName == name }
		if !slices.ContainsFunc(fields, hasName) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (c *converter) protoField(p protoField, owner *definition, taken names) *field {
	builtIn, def := c.resolveProto(p.typeName, owner.full, p.at)
	t, isMessage := rawJSON, true
	var symbols []string
	switch {
	case builtIn != "":
		t, isMessage = typeRef{text: protoTypes[builtIn]}, strings.Contains(builtIn, ".")
	case def == nil:
		c.raw(p.at, "unknown Protobuf type %q; import the file that defines it, or set --include",
			p.typeName)
	case def.statement.isEnum():
		symbols, isMessage = c.protoSymbols(def.statement), false
		t = c.enumOf(def, symbols, true)
	default:
		t = c.asValue(c.protoMessage(def), p.at)
	}
	if p.option("deprecated") == "true" {
		p.at.add(&node{key: "deprecated", kind: kindBoolean, text: "true"})
	}
	// Messages that are older than a field lack it. Lists, maps and bytes can have no default, so
	// they are optional.
	m := &member{jsonName: p.name, at: p.at}
	m.number, _ = strconv.ParseInt(p.token(slices.Index(p.tokens, "=")+1), 0, 64)
	switch p.label {
	case "repeated":
		return newField(m, listOf(t), taken)
	case "map":
		return newField(m, mapOf(t), taken)
	}
	f := newField(m, t, taken)
	presence := cmp.Or(p.option(presenceFeature), p.at.doc.presence)
	inOneof := p.parent.token(0) == "oneof"
	switch v := p.option("default"); {
	case p.label == "required" || presence == "LEGACY_REQUIRED":
		f.required = true
	case presence == "IMPLICIT" && p.label == "" && !isMessage && !inOneof:
		// An own event's enum is optional too, because Go's zero value is not the default.
		if c.External || symbols == nil {
			f.setDefault(protoZero(t, symbols), symbols)
		}
	case v == "" || inOneof || strings.Contains(v, `\`):
		f.nullable = builtIn == "google.protobuf.Value" // which can be null as well as unset
	default:
		if v[0] == '"' || v[0] == '\'' {
			v = v[1 : len(v)-1]
		}
		f.setDefault(v, symbols)
	}
	return f
}

const presenceFeature = "features.field_presence"

// protoZero returns the value of an unset field without presence. symbols are those of an enum.
func protoZero(t typeRef, symbols []string) string {
	switch {
	case len(symbols) > 0:
		return symbols[0]
	case t.text == "string":
		return ""
	case t.text == "bool":
		return "false"
	}
	return "0"
}
