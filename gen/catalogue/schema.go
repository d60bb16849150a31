package catalogue

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// schema is a part of a JSON Schema.
type schema map[string]any

// Schema returns a JSON Schema (draft 7) for catalogues, for completion and validation in editors.
// It is built from the parser's tables and accepts everything that Parse does.
func Schema() []byte {
	topics, external := wireSchemas()
	root := catalogueTable.schema(map[string]schema{
		"outboxgen": {"const": LanguageVersion},
		"go": goTable.schema(map[string]schema{
			"types": {"type": "object", "additionalProperties": schema{"type": "string"}},
		}),
		"database": databaseTable.schema(map[string]schema{
			"engine": oneOf(engines), "driver": oneOf(drivers),
			"prefixes": prefixesTable.schema(nil),
		}),
		"migrations": migrationsTable.schema(map[string]schema{
			"format": oneOf(migrationFormats), "sqlc": oneOf(sqlcChoices),
		}),
		"relay":    relayTable.schema(map[string]schema{"mode": oneOf(relayModes)}),
		"defaults": defaultsTable.schema(map[string]schema{"retry": retryTable.schema(nil)}),
		"json":     jsonTable.schema(map[string]schema{"case": oneOf(jsonCases)}),
		"types":    named(exportedPattern.String(), refTo("namedType")),
		"events": named(strings.TrimSuffix(eventPattern.String(), "$")+"@[1-9][0-9]{0,3}$",
			refTo("event")),
		"consumers": named(snakePattern.String(), refTo("consumer")),
		"topics":    topics,
		"schemas":   named(".", schema{"type": "string"}),
		"queues":    named(snakePattern.String(), queueTable.schema(nil)),
		"jobs": named(strings.TrimSuffix(dottedPattern.String(), "$")+"@[1-9][0-9]{0,3}$",
			jobSchema()),
		"endpoints": named(dottedPattern.String(), endpointSchema()),
		"imports": {"type": "object", "additionalProperties": schema{"anyOf": []schema{
			{"type": "string"}, importTable.schema(nil),
		}}},
		"export": exportTable.schema(nil),
		"breaking": breakingTable.schema(map[string]schema{
			"allow": {"type": "array", "items": exceptionTable.schema(nil)},
		}),
	})
	// Only the main file has the key outboxgen. An included file lacks it, and has no required
	// keys.
	root["if"] = schema{"required": []string{"outboxgen"}}
	root["then"] = schema{"anyOf": []schema{
		{"required": root["required"]},
		{"required": []string{"service", "types"},
			"propertyNames": schema{"not": schema{"enum": serviceKeys}}},
	}}
	delete(root, "required")
	root["$schema"] = "http://json-schema.org/draft-07/schema#"
	root["title"] = "outboxgen: a catalogue of events"
	encode := map[string]schema{"encode": oneOf(encodings)}
	fieldKeys := fieldTable.schema(encode)
	root["definitions"] = schema{
		"namedType": typeTable.schema(map[string]schema{
			"fields": refTo("fields"),
			"enum":   {"type": "array", "minItems": 1},
			"type":   {"enum": scalarsThat(anyScalar)},
			"union": {"anyOf": []schema{
				{"type": "array", "minItems": 1, "items": schema{"anyOf": []schema{
					refTo("type"), variantTable.schema(encode),
				}}},
				unionTable.schema(map[string]schema{
					"of": {"type": "object", "additionalProperties": refTo("type")},
				}),
			}},
		}),
		"event": eventTable.schema(map[string]schema{
			"payload": refTo("type"), "ordering": oneOf(orderings),
			"retry":     retryTable.schema(nil),
			"headers":   {"type": "object", "additionalProperties": schema{"type": "string"}},
			"external":  external,
			"schema":    registeredTable.schema(nil),
			"reconcile": reconcileTable.schema(nil),
			"stability": {"const": "experimental"},
		}),
		"consumer": consumerTable.schema(map[string]schema{
			"isolation":  oneOf(isolations),
			"retry":      consumerRetryTable.schema(nil),
			"on_failure": oneOf(consumerFailurePolicies),
			"unknown":    {"enum": []string{"wait", "ignore", "park"}},
		}),
		"fields": named(snakePattern.String(), schema{"anyOf": []schema{
			refTo("type"), fieldKeys,
		}}),
		"type": schema{
			"description": typeForms,
			"anyOf": []schema{
				{"type": "string"},
				{"enum": completedTypes()},
				{"type": "array", "items": refTo("type"), "minItems": 1, "maxItems": 1},
				{"type": "object", "properties": schema{"string": refTo("type")},
					"required": []string{"string"}, "additionalProperties": false},
				refTo("fields"),
			},
		},
	}
	return []byte(layOut(root, "") + "\n")
}

// completedTypes returns the types that editors offer. Any other text is accepted too, because the
// schema cannot know the catalogue's own types.
func completedTypes() (names []string) {
	for _, s := range Scalars {
		names = append(names, string(s), string(s)+"?")
	}
	return names
}

// layOut returns JSON with a line for each key of the catalogue, because projects commit the file.
func layOut(value any, indent string) string {
	data, err := json.Marshal(value)
	if err != nil {
		panic("catalogue: " + err.Error()) // Maps, lists and strings always marshal.
	}
	if strings.Count(string(data), `"description":`) < 2 {
		return string(data)
	}
	var lines []string
	inner := indent + "  "
	switch value := value.(type) {
	case schema:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			lines = append(lines, inner+layOut(name, "")+": "+layOut(value[name], inner))
		}
	case []schema:
		for _, item := range value {
			lines = append(lines, inner+layOut(item, inner))
		}
	default:
		return string(data)
	}
	opening, closing := string(data[0]), string(data[len(data)-1])
	return opening + "\n" + strings.Join(lines, ",\n") + "\n" + indent + closing
}

func jobSchema() schema {
	return jobTable.schema(map[string]schema{
		"isolation": oneOf(isolations),
		"args":      refTo("fields"), "result": refTo("fields"), "priority": oneOf(priorities),
		"retry": retryTable.schema(nil), "unique": uniqueTable.schema(nil),
		"on_dead": onDeadTable.schema(nil), "on_failure": oneOf(jobFailurePolicies),
		"schedule": scheduleTable.schema(map[string]schema{"missed": oneOf(missedTicks)}),
	})
}

func endpointSchema() schema {
	return endpointTable.schema(map[string]schema{
		"isolation": oneOf(isolations),
		"request":   refTo("fields"), "response": refTo("fields"),
		"scope": oneOf(scopes), "key": oneOf(keyForms), "finish": finishTable.schema(nil),
		"errors": named(snakePattern.String(), errorTable.schema(nil)),
	})
}

func refTo(definition string) schema { return schema{"$ref": "#/definitions/" + definition} }

// named returns the schema of a mapping whose keys match pattern and whose values match value.
func named(pattern string, value schema) schema {
	return schema{"type": "object", "propertyNames": schema{"pattern": pattern},
		"additionalProperties": value}
}

func oneOf(choices []string) schema { return schema{"enum": choices} }

// kindSchemas has the default schema for each kind of value. kindMapping has none, because each
// mapping has its own keys.
var kindSchemas = map[kind]schema{
	kindText: {"type": "string"}, kindOptionalText: {"type": "string"},
	kindInteger: {"type": "integer"}, kindNumber: {"type": "number"}, kindBool: {"type": "boolean"},
	kindSpan:  {"type": []string{"string", "integer"}},
	kindTime:  {"type": "string"},
	kindDate:  {"type": "string"},
	kindList:  {"type": "array", "items": schema{"type": "string"}},
	kindTexts: {"type": []string{"string", "array"}, "items": schema{"type": "string"}},
	kindType:  {"$ref": "#/definitions/type"},
	kindValue: {"type": []string{"string", "number", "boolean"}},
}

// schema returns the JSON Schema of the table's mapping. A key gets its schema from more, or else
// from kindSchemas.
func (t table[T]) schema(more map[string]schema) schema {
	properties, required := schema{}, []string{}
	for _, k := range t.keys {
		property := schema{"description": k.doc}
		from := more[k.name]
		if from == nil {
			from = kindSchemas[k.kind]
		}
		for name, value := range from {
			if name == "$ref" { // Draft 7 ignores keywords beside $ref, such as description.
				name, value = "allOf", []schema{{"$ref": value}}
			}
			property[name] = value
		}
		properties[k.name] = property
		if k.required {
			required = append(required, k.name)
		}
	}
	s := schema{"type": "object", "properties": properties, "additionalProperties": false}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}
