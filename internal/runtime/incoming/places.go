package incoming

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// places finds the values that an inbox.Format names. Its errors never quote the message.
type places struct {
	*outbox.Message
	parsed map[string]map[string]json.RawMessage // objects and lists of the body, by place

	failure error // why the body cannot be read
}

// placesOf accepts a nil original.
func placesOf(m *outbox.Message, o *received.Original) places {
	p := places{Message: m, parsed: map[string]map[string]json.RawMessage{}}
	if o != nil {
		p.failure = o.Failure
	}
	return p
}

var errMissing = errors.New("is missing")

// step undoes the escapes of a member's name in a path.
var step = strings.NewReplacer("~1", ".", "~0", "~")

// json returns the value at a place in the body.
func (p places) json(place string) ([]byte, error) {
	parent, name, hasParent := strings.CutLast(place, ".")
	if !hasParent {
		data, err := cloudevents.Data(p.Message)
		return bare(data), cmp.Or(p.failure, err)
	}
	if p.parsed[parent] == nil {
		data, err := p.json(parent)
		if err != nil {
			return nil, err
		}
		if p.parsed[parent] = members(embedded(data)); p.parsed[parent] == nil {
			return nil, errors.New(parent + " is not a JSON object")
		}
	}
	value := p.parsed[parent][step.Replace(name)]
	if value == nil || string(value) == "null" {
		return nil, fmt.Errorf("%s %w", place, errMissing)
	}
	return value, nil
}

// bare returns a body without its byte order mark, or without the zero byte and schema id that
// Confluent's serialisers put before JSON.
func bare(body []byte) []byte {
	const frame = 5
	if len(body) > frame && body[0] == 0 && isObject(body[frame:]) {
		return body[frame:]
	}
	return bytes.TrimPrefix(body, []byte("\ufeff"))
}

func isObject(data []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) && json.Valid(data)
}

// embedded returns the object in a JSON string, as Debezium's outbox router sends it, or else data.
func embedded(data []byte) []byte {
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte(`"`)) {
		if inner := []byte(unquote(string(bytes.TrimSpace(data)))); isObject(inner) {
			return inner
		}
	}
	return data
}

// unquote returns the value of a JSON string, and any other text as it is.
func unquote(text string) (value string) {
	if !strings.HasPrefix(text, `"`) || json.Unmarshal([]byte(text), &value) != nil {
		return text
	}
	return value
}

// members returns the members of an object, the elements of a list by index, or nil.
func members(data []byte) (object map[string]json.RawMessage) {
	var list []json.RawMessage
	if json.Unmarshal(data, &object) != nil && json.Unmarshal(data, &list) == nil {
		object = map[string]json.RawMessage{}
		for i, element := range list {
			object[strconv.Itoa(i)] = element
		}
	}
	return object
}

// text returns the non-empty text at a place. Numbers keep their digits.
func (p places) text(place string) (text string, err error) {
	switch kind, name, _ := strings.Cut(place, "."); kind {
	case "attribute":
		if text = p.Attributes[name]; text == "" && p.failure != nil {
			return "", p.failure // the decoder may have added the attribute
		}
	case "broker":
		text = p.Attributes[place]
	case "header":
		text = p.header(name)
	default:
		value, err := p.json(place)
		switch {
		case err != nil:
			return "", err
		case bytes.IndexAny(value, "{[") == 0:
			return "", errors.New(place + " is not a string or a number")
		case json.Unmarshal(value, &text) != nil || strings.ContainsRune(text, '\ufffd'):
			text = string(value) // decoding would make different invalid strings equal
		}
	}
	if text == "" {
		return "", fmt.Errorf("%s %w", place, errMissing)
	}
	return text, nil
}

func (p places) header(name string) string {
	if value, found := p.Headers[name]; found {
		return value
	}
	for _, other := range slices.Sorted(maps.Keys(p.Headers)) {
		if strings.EqualFold(other, name) {
			return p.Headers[other]
		}
	}
	return p.Attributes[external.Header(name)]
}

// types returns a message's type, made of the parts before the first that is missing. If the only
// place holds a list of strings, each of them is a type.
func (p places) types(all []string) (types []string, _ error) {
	parts, err := p.texts("type", all)
	if len(parts) > 0 {
		return []string{strings.Join(parts, ".")}, err
	}
	if len(all) == 1 && strings.HasPrefix(all[0], "body.") {
		if list, _ := p.json(all[0]); json.Unmarshal(list, &types) == nil && len(types) > 0 {
			return types, nil
		}
	}
	return nil, err
}

// texts returns the texts at several places, up to the first that has none.
func (p places) texts(what string, all []string) (texts []string, _ error) {
	for _, place := range all {
		text, err := p.text(place)
		if err != nil {
			return texts, fmt.Errorf("its %s: %w", what, err)
		}
		texts = append(texts, text)
	}
	return texts, nil
}
