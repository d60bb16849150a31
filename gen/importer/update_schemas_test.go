package importer_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file makes the random schemas of TestUpdateChangesOnlyWhatItsMessagesReach.

// message is a struct or, if it has values, an enum.
type message struct {
	team, name string
	fields     []*member
	values     []string
	level      int // A message uses only those of higher levels. Events have level 0.
}

type member struct {
	name   string
	number int
	target *message // nil for a string
	isList bool
}

func (m *message) fullName() string { return m.team + "." + m.name }

func (m *message) reaches(other *message) bool {
	return m == other || slices.ContainsFunc(m.fields,
		func(f *member) bool { return f.target != nil && f.target.reaches(other) })
}

// paths returns the path of each field and enum value in a message.
func (m *message) paths(prefix string) (all []string) {
	for _, value := range m.values {
		all = append(all, prefix+value)
	}
	for _, f := range m.fields {
		all = append(all, prefix+f.name)
		if f.target != nil {
			all = append(all, f.target.paths(prefix+f.name+".")...)
		}
	}
	return all
}

// schemaSet has the messages of several teams. They choose from so few names that most have
// namesakes, and some of those have the same fields.
type schemaSet struct {
	*rand.Rand
	messages []*message
	counter  int
	// isDeep gives every team the same chain of three structs, so that a JSON Schema import shares
	// all three, and a change or a mark in the last one matters to the first.
	isDeep bool
}

const sharedTeam = "common"

func (s *schemaSet) addTeam(team string) (events []*message) {
	start := len(s.messages)
	s.messages = append(s.messages,
		&message{team: team, name: "Status", level: 4, values: []string{"OPEN", "CLOSED"}})
	for i, name := range []string{"Contact", "Address", "Item"} {
		if s.isDeep {
			s.addLink(team, name, 3-i)
		} else {
			s.addStruct(team, name, 3-i)
		}
	}
	if team == sharedTeam {
		return nil
	}

	types := slices.Clone(s.messages[start:])
	for _, name := range []string{"OrderPlaced", "StockMoved"} {
		events = append(events, s.addStruct(team, name, 0))
	}
	for _, t := range types { // A Protobuf message that nothing uses would become an event.
		s.addField(events[s.IntN(2)], strings.ToLower(t.name), t)
	}
	if s.isDeep { // See moveToSharedChain.
		s.addField(events[0], "listed", s.chainOf(sharedTeam))
		s.addField(events[0], "spare", s.chainOf(team))
	}
	return events
}

// chainOf returns the outermost struct of a team's chain.
func (s *schemaSet) chainOf(team string) *message {
	isOutermost := func(m *message) bool { return m.team == team && m.name == "Item" }
	return s.messages[slices.IndexFunc(s.messages, isOutermost)]
}

func (s *schemaSet) addStruct(team, name string, level int) *message {
	m := &message{team: team, name: name, level: level}
	s.addField(m, "id", nil)
	if s.IntN(2) == 0 {
		s.addField(m, "note", nil)
	}
	if s.IntN(2) == 0 {
		s.addField(m, "part", s.targetFor(m))
	}
	s.messages = append(s.messages, m)
	return m
}

// addLink adds a struct that holds the message before it.
func (s *schemaSet) addLink(team, name string, level int) {
	s.counter += 2
	fields := []*member{
		{name: "id", number: s.counter - 1},
		{name: "part", number: s.counter, target: s.messages[len(s.messages)-1]},
	}
	s.messages = append(s.messages, &message{team: team, name: name, level: level, fields: fields})
}

func (s *schemaSet) addField(m *message, name string, target *message) {
	s.counter++
	m.fields = append(m.fields, &member{name, s.counter, target, s.IntN(4) == 0})
}

// targetFor returns a message that a field of m may have.
func (s *schemaSet) targetFor(m *message) *message {
	usable := slices.DeleteFunc(slices.Clone(s.messages), func(other *message) bool {
		return other.level <= m.level || other.team != m.team && other.team != sharedTeam
	})
	return usable[s.IntN(len(usable))]
}

// change edits a message. It reports whether it has given a field another message.
func (s *schemaSet) change(m *message) (isRetyped bool) {
	s.counter++
	if m.values != nil {
		m.values = append(m.values, fmt.Sprint("STATE", s.counter))
		return false
	}
	last := len(m.fields) - 1
	switch choice := s.IntN(4); {
	case choice == 0 && last > 0 && m.fields[last].target == nil:
		m.fields = m.fields[:last]
	case choice == 1 && m.fields[last].target != nil:
		m.fields[last].target = s.targetFor(m)
		return true
	case choice == 2:
		s.addField(m, fmt.Sprint("link", s.counter), s.targetFor(m))
	default:
		s.addField(m, fmt.Sprint("text", s.counter), nil)
	}
	return false
}

// schemaFormat writes a set in one language.
type schemaFormat struct {
	fileOf      func(event *message) string
	write       func(s *schemaSet) map[string]string
	sharesTypes bool // an import gives equal namesakes one type
}

var schemaFormats = map[string]schemaFormat{
	"protobuf": {func(m *message) string { return m.team + ".proto" }, writeProtobuf, false},
	"avro":     {avroFile, writeAvro, false},
	"json":     {jsonFile, writeJSONSchema, true},
}

func writeProtobuf(s *schemaSet) map[string]string {
	files := map[string]string{}
	for _, m := range s.messages {
		text := files[m.team+".proto"]
		if text == "" {
			text = "syntax = \"proto3\";\npackage " + m.team + ";\n"
			if m.team != sharedTeam {
				text += "import \"common.proto\";\n"
			}
		}

		kind, body := "message", ""
		for i, value := range m.values {
			kind = "enum"
			body += fmt.Sprintf("  %s = %d;\n", value, i)
		}
		for _, f := range m.fields {
			typeName := "string"
			if f.target != nil {
				typeName = f.target.fullName()
			}
			if f.isList {
				typeName = "repeated " + typeName
			}
			body += fmt.Sprintf("  %s %s = %d;\n", typeName, f.name, f.number)
		}
		files[m.team+".proto"] = text +
			fmt.Sprintf("// %s\n%s %s {\n%s}\n", m.fullName(), kind, m.name, body)
	}
	return files
}

type object = map[string]any

func encode(schema any) string {
	data, _ := json.MarshalIndent(schema, "", " ") // Maps, lists and strings always encode.
	return string(data)
}

func avroFile(m *message) string { return m.team + "/" + m.name + ".avsc" }

// writeAvro gives each event a file that repeats the types that the event uses.
func writeAvro(s *schemaSet) map[string]string {
	files := map[string]string{}
	for _, m := range s.messages {
		if m.level == 0 {
			files[avroFile(m)] = encode(avroType(m, map[*message]bool{}))
		}
	}
	return files
}

func avroType(m *message, isDefined map[*message]bool) any {
	switch {
	case m == nil:
		return "string"
	case isDefined[m]:
		return m.fullName()
	}
	isDefined[m] = true
	if m.values != nil {
		return object{"type": "enum", "name": m.fullName(), "symbols": m.values}
	}

	var fields []object
	for _, f := range m.fields {
		t := avroType(f.target, isDefined)
		if f.isList {
			t = object{"type": "array", "items": t}
		}
		fields = append(fields, object{"name": f.name, "type": t})
	}
	return object{"type": "record", "name": m.fullName(), "doc": m.fullName(), "fields": fields}
}

func jsonFile(m *message) string { return m.team + "/" + m.name + ".json" }

// writeJSONSchema gives each event a file, and each team a file for its other messages.
func writeJSONSchema(s *schemaSet) map[string]string {
	files, definitions := map[string]string{}, map[string]object{}
	for _, m := range s.messages {
		if m.level == 0 {
			files[jsonFile(m)] = encode(jsonSchema(m))
			continue
		}
		if definitions[m.team] == nil {
			definitions[m.team] = object{}
		}
		definitions[m.team][m.name] = jsonSchema(m)
	}
	for team, all := range definitions {
		files[team+"/types.json"] = encode(object{"$defs": all})
	}
	return files
}

func jsonSchema(m *message) object {
	if m.values != nil {
		return object{"enum": m.values}
	}
	properties := object{}
	for _, f := range m.fields {
		t := object{"type": "string"}
		if f.target != nil {
			t = object{"$ref": "../" + f.target.team + "/types.json#/$defs/" + f.target.name}
		}
		if f.isList {
			t = object{"type": "array", "items": t}
		}
		properties[f.name] = t
	}
	return object{"type": "object", "description": m.fullName(), "properties": properties,
		"additionalProperties": false}
}
