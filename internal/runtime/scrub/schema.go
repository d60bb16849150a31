package scrub

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/runtime/payload"
)

// Schema tells the personal members of a payload from the public ones.
type Schema struct {
	Value  any      // of the generated struct, or nil if that is unknown
	Public []string // as for outbox.PayloadTypeOf
}

// Open stands in for a struct that is unknown, and whose members' names may be personal data.
type Open struct {
	Rest map[string]string `json:"-" rest:"true"`
}

// IsPersonal reports whether v is of a generated type with personal data. Every release gives
// exactly those a LogValue method.
func IsPersonal(v any) bool {
	_, ok := v.(slog.LogValuer)
	return ok
}

// Personal reports whether the struct declares personal data.
func (s Schema) Personal() bool {
	return IsPersonal(s.Value) || s.isStruct() && slices.ContainsFunc(payload.Names(s.Value),
		func(name string) bool { return !slices.Contains(s.Public, step.Replace(name)) })
}

// known reports false for a hand-written struct that says nothing about its members.
func (s Schema) known() bool {
	return s.Value != nil && (len(s.Public) > 0 || IsPersonal(s.Value) || !s.Personal())
}

func (s Schema) isStruct() bool {
	return reflect.Indirect(reflect.ValueOf(s.Value)).Kind() == reflect.Struct
}

// declaration lists the names of a struct's members at any depth. Other names in its JSON are the
// keys of a map, belong to a rest field, or come from a newer release.
type declaration struct {
	names []string
	rest  bool
}

var declarations sync.Map // reflect.Type → declaration

func (s Schema) declaration() (d declaration) {
	if !s.isStruct() {
		return d
	}
	if known, ok := declarations.Load(reflect.TypeOf(s.Value)); ok {
		return known.(declaration)
	}
	d.names, d.rest = payload.NestedNames(s.Value)
	declarations.Store(reflect.TypeOf(s.Value), d)
	return d
}

func (d declaration) has(name string) bool {
	_, found := slices.BinarySearch(d.names, name)
	return found
}

// step makes a member's name a step of a path.
var step = strings.NewReplacer("~", "~0", "/", "~1")

// Redact returns data with personal and unknown members replaced by Hidden. If the struct has a
// rest field, so are undeclared names. Anything but a JSON object is hidden entirely.
func (s Schema) Redact(data []byte) []byte {
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil || members == nil {
		return encoded(Hidden)
	}
	return s.redact(members, "")
}

func (s Schema) redact(members map[string]json.RawMessage, prefix string) []byte {
	d, shown := s.declaration(), make(map[string]json.RawMessage, len(members))
	for name, value := range members {
		path := prefix + step.Replace(name)
		if d.rest && !d.has(name) && !slices.Contains(s.Public, path) && !s.hasPublicBelow(path) {
			name = Hidden
		}
		shown[name] = s.redactValue(value, path)
	}
	return encoded(shown)
}

func (s Schema) hasPublicBelow(path string) bool {
	below := path + "/"
	return slices.ContainsFunc(s.Public, func(p string) bool { return strings.HasPrefix(p, below) })
}

// redactValue hides a member's value, or the personal data within it.
func (s Schema) redactValue(value json.RawMessage, path string) json.RawMessage {
	if slices.Contains(s.Public, path) {
		return value
	}
	if !s.hasPublicBelow(path) {
		return encoded(Hidden)
	}
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) == nil && elements != nil {
		for i := range elements {
			elements[i] = s.redactValue(elements[i], path)
		}
		return encoded(elements)
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) != nil || members == nil {
		return encoded(Hidden)
	}
	return s.redact(members, path+"/")
}

// encoded returns the JSON of a constant or of decoded JSON, which cannot fail.
func encoded(v any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSpace(out.Bytes())
}

// events has the schemas of the process's events, by versioned name. Several catalogues can
// declare one name. It is global because generated code of every release fills it, whereas relays
// need not be given their types.
var events struct {
	sync.RWMutex
	byName map[string][]Schema
}

// Register records the schema of an event, such as order.placed@1.
func Register(event string, s Schema) {
	events.Lock()
	defer events.Unlock()
	if events.byName == nil {
		events.byName = map[string][]Schema{}
	}
	if s.known() && !slices.ContainsFunc(events.byName[event], func(known Schema) bool {
		return reflect.TypeOf(known.Value) == reflect.TypeOf(s.Value) &&
			slices.Equal(known.Public, s.Public)
	}) {
		events.byName[event] = append(events.byName[event], s)
	}
}
