package scrub

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Source is a payload that an error may quote. Without a schema its type is unknown.
type Source struct {
	Event string // names the registered schemas, which replace Schema
	Schema
	Data []byte
	// PersonalResult reports that the payload is of a job whose result declares personal data.
	PersonalResult bool
}

// Event returns the source for a message, given its versioned type.
func Event(name string, data []byte) Source { return Source{Event: name, Data: data} }

func (s Source) schemas() []Schema {
	if s.Event == "" && s.known() {
		return []Schema{s.Schema}
	}
	events.RLock()
	defer events.RUnlock()
	return events.byName[s.Event]
}

// MayBePersonal reports whether the source's type is unknown or declares personal data.
func (s Source) MayBePersonal() bool {
	all := s.schemas()
	return s.PersonalResult || len(all) == 0 || slices.ContainsFunc(all, Schema.Personal)
}

// readable reports whether Collect finds all the source's personal values.
func (s Source) readable() bool { return len(s.schemas()) > 0 && json.Valid(s.Data) }

// minDoubtful is the length from which a string is removed although it is not known to be personal.
// Shorter ones are too likely to be ordinary words.
const minDoubtful = 8

// Values are the personal values of some sources. They are not safe for concurrent use.
type Values struct {
	all     map[string]bool
	results map[string]string // by the text of an error
}

// Collect reads the sources.
func Collect(sources ...Source) *Values {
	v := &Values{all: map[string]bool{}, results: map[string]string{}}
	for _, s := range sources {
		if !json.Valid(s.Data) {
			v.addOpaque(s.Data)
			continue
		}
		all := s.schemas()
		if len(all) == 0 {
			all = []Schema{{}}
		}
		for _, schema := range all {
			r := reader{v, schema, schema.declaration(), schema.Personal(),
				json.NewDecoder(bytes.NewReader(s.Data))}
			r.UseNumber()
			r.read("", true)
		}
	}
	return v
}

// addOpaque adds data that is not JSON, and the strings that it seems to contain.
func (v *Values) addOpaque(data []byte) {
	v.addDoubtful(string(data))
	for _, separators := range []string{`"`, `"' ,:;=<>()[]{}`} {
		for word := range bytes.FieldsFuncSeq(data, func(r rune) bool {
			return r < ' ' || r == utf8.RuneError || strings.ContainsRune(separators, r)
		}) {
			v.addDoubtful(string(word))
		}
	}
}

func (v *Values) addDoubtful(text string) {
	if len(text) >= minDoubtful {
		v.all[text] = true
	}
}

var timestamp = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)`)

// addString adds text, and the forms in which Go and databases print the value that it encodes.
func (v *Values) addString(text string) {
	if text = strings.TrimSpace(text); text == "" {
		return
	}
	v.all[text] = true
	if parts := timestamp.FindStringSubmatch(text); parts != nil {
		v.all[parts[1]], v.all[parts[1]+" "+parts[2]] = true, true
	} else if raw, err := base64.StdEncoding.DecodeString(text); err == nil && len(raw) >= 4 {
		v.all[string(raw)] = true
	}
}

func (v *Values) addNumber(n json.Number) {
	v.all[n.String()] = true
	if f, err := n.Float64(); err == nil {
		v.all[strconv.FormatFloat(f, 'g', -1, 64)] = true
		v.all[strconv.FormatFloat(f, 'f', -1, 64)] = true
		v.all[strconv.FormatFloat(f, 'f', 6, 64)] = true
	}
}

// reader adds the values of valid JSON, which is at most 10,000 levels deep.
type reader struct {
	values   *Values
	schema   Schema
	declared declaration
	personal bool // otherwise only an unknown member can be personal
	*json.Decoder
}

// read reads one value. If mixed, some of its members are public, and their paths have the prefix.
func (r *reader) read(prefix string, mixed bool) {
	token, _ := r.Token()
	switch t := token.(type) {
	case json.Delim:
		for r.More() {
			if t == '[' {
				r.read(prefix, mixed)
			} else {
				r.readMember(prefix, mixed)
			}
		}
		_, _ = r.Token()
	case string:
		if r.personal {
			r.values.addString(t)
		} else {
			r.values.addDoubtful(t)
		}
	case json.Number:
		if r.personal {
			r.values.addNumber(t)
		}
	case bool:
		if r.personal {
			r.values.addString(strconv.FormatBool(t))
		}
	}
}

func (r *reader) readMember(prefix string, mixed bool) {
	token, _ := r.Token()
	name, _ := token.(string)
	path := prefix + step.Replace(name)
	switch {
	case mixed && slices.Contains(r.schema.Public, path):
		_ = r.Decode(new(json.RawMessage))
	case mixed && r.schema.hasPublicBelow(path):
		r.read(path+"/", true)
	default:
		if r.personal && !r.declared.has(name) {
			r.values.addString(name)
		}
		r.read("", false)
	}
}
