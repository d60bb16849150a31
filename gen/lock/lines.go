package lock

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
)

// A lock is a JSON object with one member on each line:
//
//	{
//	"model.service": "shop/orders",
//
//	"# order.placed@1": "",
//	"model.events order.placed@1": {"go_name":"OrderPlacedV1", …},
//	"files internal/events/order_placed_v1.gen.go": "…",
//
//	"lock": 3
//	}
//
// Git reports a conflict if two branches change adjacent lines or insert at the same place. So each
// declaration has a block between two constant lines, and blocks are in the catalogue's order.
//
// Every member but the constant last one ends in a comma, so the result of merge=union is JSON
// too. It contains a line twice if both branches changed it.

// heading starts the key of a member that only names a block.
const heading = "# "

// layoutOf returns the keys of the blocks of a catalogue's lock.
func layoutOf(c *catalogue.Catalogue) []string {
	file := func(name string) string { return "files " + path.Join(c.Go.Dir, name) }
	keys := []string{heading + "all types"}
	inline := map[*catalogue.Event][]string{}
	for _, t := range c.Types {
		if t.Event != nil {
			inline[t.Event] = append(inline[t.Event], "model.types "+t.Name)
		} else if t.Owner == "" {
			keys = append(keys, heading+t.Name, "model.types "+t.Name)
		}
	}
	keys = append(keys, heading+"all events")
	for _, e := range c.Events {
		keys = append(keys, heading+e.TypeName(), "model.events "+e.TypeName(), file(e.FileName))
		if c.Go.Payloads != "" {
			keys = append(keys, "files "+path.Join(c.Go.Payloads, e.FileName))
		}
		keys = append(keys, inline[e]...)
	}
	keys = append(keys, heading+"all consumers")
	for _, r := range c.Consumers {
		keys = append(keys, heading+r.Name, "model.consumers "+r.Name, file(r.FileName))
	}
	return append(keys, workLayout(c)...)
}

// workLayout returns the keys of the blocks of queues, jobs and endpoints.
func workLayout(c *catalogue.Catalogue) (keys []string) {
	inline := map[string][]string{}
	for _, t := range c.Types {
		inline[t.Owner] = append(inline[t.Owner], "model.types "+t.Name)
	}
	block := func(i int, kind, name string, files ...string) {
		if i == 0 {
			keys = append(keys, heading+"all "+kind+"s")
		}
		keys = append(keys, heading+kind+" "+name, "model."+kind+"s "+name)
		for _, file := range files {
			keys = append(keys, "files "+path.Join(c.Go.Dir, file))
		}
	}
	for i, q := range c.Queues {
		block(i, "queue", q.Name, q.Name+queueSuffix)
	}
	for i, j := range c.Jobs {
		block(i, "job", j.TypeName(), j.FileName, strings.Replace(j.FileName, ".", "_job.", 1))
		keys = append(keys, inline[j.TypeName()]...)
	}
	for i, e := range c.Endpoints {
		block(i, "endpoint", e.Name, e.FileName,
			strings.Replace(e.FileName, "_bodies.", "_endpoint.", 1))
		keys = append(keys, inline[e.Name]...)
	}
	return keys
}

// encoder writes members on lines. It keeps the first error.
type encoder struct {
	bytes.Buffer
	json *json.Encoder
	err  error
	held map[string]any // values that blocks writes later, by key; nil until member sets them
}

func newEncoder(layout []string) *encoder {
	e := &encoder{held: map[string]any{}}
	e.json = json.NewEncoder(escape.JSON(e))
	e.json.SetEscapeHTML(false)
	for _, key := range layout {
		e.held[key] = nil
	}
	return e
}

// member writes a member, or holds it back if it belongs to a block.
func (e *encoder) member(key string, value any) {
	if _, ok := e.held[key]; ok {
		e.held[key] = value
		return
	}
	e.line(key, value)
}

func (e *encoder) blocks(layout []string) {
	for _, key := range layout {
		if strings.HasPrefix(key, heading) {
			e.WriteString("\n")
			e.line(key, "")
		} else if value := e.held[key]; value != nil {
			e.line(key, value)
		}
	}
	e.WriteString("\n")
}

func (e *encoder) line(key string, value any) {
	e.value(key)
	e.WriteString(": ")
	e.value(value)
	e.WriteString(",\n")
}

func (e *encoder) value(v any) {
	if err := e.json.Encode(v); err != nil {
		e.err = cmp.Or(e.err, err)
		return
	}
	e.Truncate(e.Len() - len("\n"))
}

func (e *encoder) entries[V any](section string, all map[string]V) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e.member(section+" "+name, all[name])
	}
}

// Encode returns the content of the lock's file.
func (l *Lock) Encode() ([]byte, error) {
	e := newEncoder(l.layout)
	e.WriteString("{\n")
	e.member("comment", l.Comment)
	e.member("outboxgen", l.Language)
	e.member("catalogue", l.Catalogue)
	if l.Legacy {
		e.member("legacy", true)
	}
	for _, x := range l.Model.Exceptions {
		e.member("exceptions "+x, true)
	}
	e.member("model.service", l.Model.Service)
	e.member("model.go", l.Model.Go)
	e.member("model.database", l.Model.Database)
	e.member("model.relay", l.Model.Relay)
	if len(l.Model.Propagate) > 0 {
		e.member("model.propagate", l.Model.Propagate)
	}
	if l.Model.Scope != "" {
		e.member("model.scope", l.Model.Scope)
	}
	if l.Model.FirstTenant != "" {
		e.member("model.first_tenant", l.Model.FirstTenant)
	}
	if l.Model.TenantKeys {
		e.member("model.tenant_keys", true)
	}
	e.entries("model.types", l.Model.Types)
	events, schemas := shareSchemas(l.Model.Events, l.schemaNames)
	e.entries("model.events", events)
	e.entries("model.schemas", schemas)
	e.entries("model.consumers", l.Model.Consumers)
	e.entries("model.queues", l.Model.Queues)
	e.entries("model.jobs", l.Model.Jobs)
	e.entries("model.endpoints", l.Model.Endpoints)
	e.entries("model.imports", l.Model.Imports)
	for _, name := range l.FormerEvents {
		e.member("former_events "+name, true)
	}
	e.entries("model.removed", l.Model.Removed)
	e.member("sql", l.SQL)
	e.entries("files", l.hashes())
	for _, m := range l.Migrations {
		e.member(fmt.Sprintf("migrations %s %d %s", m.Feature, m.Version, m.File), m)
	}
	e.blocks(l.layout)
	version := format
	if l.Legacy {
		version = legacyFormat
	}
	fmt.Fprintf(e, "\"lock\": %d\n}\n", version)
	if e.err != nil {
		return nil, fmt.Errorf("%s: %w", Name, e.err)
	}
	return e.Bytes(), nil
}

// sharedFiles hold the code of several declarations. Their hashes would conflict whenever two
// branches change different ones.
var sharedFiles = []string{
	"types.gen.go", "privacy.gen.go", "example_gen_test.go", "jobs.gen.go", "endpoints.gen.go",
	"openapi.json", "outbox_handlers.gen.go",
}

// queueSuffix ends the name of a queue's file, which its jobs share.
const queueSuffix = "_queue.gen.go"

// hashes returns l.Files with empty hashes for the shared files.
func (l *Lock) hashes() map[string]string {
	files := maps.Clone(l.Files)
	shared := slices.Clone(sharedFiles)
	for queue := range l.Model.Queues {
		shared = append(shared, queue+queueSuffix)
	}
	for _, name := range shared {
		for _, dir := range []string{l.Model.Go.Dir, l.Model.Go.Payloads} {
			if file := path.Join(dir, name); files[file] != "" {
				files[file] = ""
			}
		}
	}
	return files
}

// member is one member of a JSON object. Members are read into a slice because a map would lose
// their order, and the duplicates that a git merge leaves.
type member struct {
	key   string
	value json.RawMessage
}

func readMembers(data []byte) ([]member, error) {
	dec := json.NewDecoder(bytes.NewReader(data))
	if token, err := dec.Token(); err != nil || token != json.Delim('{') {
		return nil, errors.New("not a JSON object")
	}
	var all []member
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return nil, err
		}
		m := member{key: fmt.Sprint(token)}
		if err := dec.Decode(&m.value); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// join fills l from the members of a lock of format 3 or later. It merges members with the same
// key.
func (l *Lock) join(members []member) (err error) {
	places := map[string]int{}
	var unique []member
	for _, m := range members {
		if i, twice := places[m.key]; twice {
			unique[i].value = merge(m.key, unique[i].value, m.value)
			continue
		}
		places[m.key] = len(unique)
		unique = append(unique, m)
	}
	// Members that are not map entries, such as "sql" and "model.go", are collected here and
	// decoded by the JSON tags of Lock and Model, as in the earlier formats.
	lock, model := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	var events map[string]storedEvent
	var schemas map[string]string
	for _, m := range unique {
		if len(l.layout) > 0 || strings.HasPrefix(m.key, heading) {
			l.layout = append(l.layout, m.key)
		}
		switch section, name, _ := strings.Cut(m.key, " "); section {
		case "model.types":
			err = entry(&l.Model.Types, name, m.value)
		case "model.events":
			err = entry(&events, name, m.value)
		case "model.schemas":
			err = entry(&schemas, name, m.value)
		case "model.consumers":
			err = entry(&l.Model.Consumers, name, m.value)
		case "model.queues":
			err = entry(&l.Model.Queues, name, m.value)
		case "model.jobs":
			err = entry(&l.Model.Jobs, name, m.value)
		case "model.endpoints":
			err = entry(&l.Model.Endpoints, name, m.value)
		case "model.imports":
			err = entry(&l.Model.Imports, name, m.value)
		case "model.removed":
			err = entry(&l.Model.Removed, name, m.value)
		case "exceptions":
			l.Model.Exceptions = append(l.Model.Exceptions, name)
		case "files":
			err = entry(&l.Files, name, m.value)
		case "former_events":
			l.FormerEvents = append(l.FormerEvents, name)
		case "migrations":
			var migration Migration
			err = json.Unmarshal(m.value, &migration)
			l.Migrations = append(l.Migrations, migration)
		default:
			if part, ok := strings.CutPrefix(section, "model."); ok {
				model[part] = m.value
			} else {
				lock[section] = m.value
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.key, err)
		}
	}
	l.Model.Events = restoreSchemas(events, schemas)
	for name, text := range schemas {
		put(&l.schemaNames, text, name)
	}
	slices.Sort(l.FormerEvents)
	return errors.Join(convert(lock, l), convert(model, &l.Model))
}

// entry decodes a JSON value and adds it to a map, which it creates if necessary.
func entry[V any](all *map[string]V, name string, data []byte) error {
	var v V
	if err := json.Unmarshal(data, &v); err != nil {
		return err
	}
	put(all, name, v)
	return nil
}

// convert decodes members into the fields of a struct, and leaves its other fields unchanged.
func convert(members map[string]json.RawMessage, into any) error {
	data, err := json.Marshal(members)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// merge combines the two values of a member that a git merge has left twice. A file with two
// different hashes gets an empty hash, and entries of the model are combined by union. For any
// other member, such as a migration, the second value wins.
func merge(key string, a, b json.RawMessage) json.RawMessage {
	section, _, isEntry := strings.Cut(key, " ")
	switch {
	case section == "files" && !bytes.Equal(a, b):
		return json.RawMessage(`""`)
	case isEntry && strings.HasPrefix(section, "model."):
		return union(a, b)
	default:
		return b
	}
}

// union merges two JSON objects recursively, keeping the members of both. If either value is not an
// object, it returns b, since there is no way to tell which branch is right.
func union(a, b json.RawMessage) json.RawMessage {
	var into, from map[string]json.RawMessage
	if json.Unmarshal(a, &into) != nil || json.Unmarshal(b, &from) != nil {
		return b
	}
	if into == nil { // JSON's null decodes without an error
		return b
	}

	for key, value := range from {
		into[key] = union(into[key], value)
	}
	merged, _ := json.Marshal(into) // The values were just decoded, so they encode.
	return merged
}
