package exporter

import "slices"

// eachSchema calls f for every schema in v, after those that it contains.
func eachSchema(v any, f func(schema object)) {
	switch v := v.(type) {
	case ordered:
		for _, m := range v {
			eachSchema(m.value, f)
		}
	case []object:
		for _, item := range v {
			eachSchema(item, f)
		}
	case object:
		for keyword, value := range v {
			if members, ok := value.(object); ok && keyword == "properties" {
				for _, schema := range members {
					eachSchema(schema, f)
				}
			} else if keyword != hintKey {
				eachSchema(value, f)
			}
		}
		f(v)
	}
}

// isolateRef moves a reference into allOf if the schema has other keywords than the given ones.
// Draft 7 ignores keywords beside $ref, and some generators let them replace the target's.
func isolateRef(schema object, harmless ...string) {
	for keyword := range schema {
		if ref, ok := schema["$ref"]; ok && keyword != "$ref" &&
			!slices.Contains(harmless, keyword) {
			others, _ := schema["allOf"].([]object)
			schema["allOf"] = append([]object{{"$ref": ref}}, others...)
			delete(schema, "$ref")
			return
		}
	}
}

// separateTypes rewrites a decimal's list of types, of which Ajv's strict mode warns.
func separateTypes(schema object) {
	if _, isList := schema["type"].([]string); !isList || schema["format"] != "decimal" {
		return
	}
	text := object{"type": "string", "pattern": schema["pattern"], "maxLength": schema["maxLength"]}
	for keyword := range text {
		delete(schema, keyword)
	}
	schema["anyOf"] = []object{text, {"type": "number"}}
}

// knownFormats are the formats that JSON Schema or OpenAPI defines.
var knownFormats = []any{
	nil, "date-time", "date", "uuid", "email", "uri", "hostname", "ipv4", "ipv6", "int32", "int64",
	"double", "byte",
}

// hideExtensions moves hints and our own formats into $comment, since strict validators such as
// Ajv refuse unknown keywords and formats. Package importer moves them back.
func hideExtensions(schema object) {
	hidden := object{}
	if hints, ok := schema[hintKey]; ok {
		hidden[hintKey] = hints
	}
	if !slices.Contains(knownFormats, schema["format"]) {
		hidden["format"] = schema["format"]
	}
	for keyword := range hidden {
		delete(schema, keyword)
		schema["$comment"] = quoted{value: hidden}
	}
}
