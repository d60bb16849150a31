package convert

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// knownType is a message that is not an object in JSON.
type knownType struct {
	shape *shape.Type
	// expand returns the message's fields for a JSON value.
	expand func(v any) (map[string]any, error)
	// collapse writes the JSON value for the fields, and reports whether there is one. If collapse
	// is nil, the message stands for the value of its only field, or of the one that is set.
	collapse func(o *output, f knownFields) bool
}

// knownFields has the fields of all messages with a collapse function.
type knownFields struct {
	Seconds, Nanos   int64
	Year, Month, Day int
	Scale            int
	Value            string
}

const (
	dynamicValue  = "google.protobuf.Value"
	googleDecimal = "google.type.Decimal"
)

func knownTypeOf(d protoreflect.MessageDescriptor) knownType {
	of := func(k shape.Kind) *shape.Type { return &shape.Type{Kind: k} }
	switch d.FullName() {
	case "google.protobuf.Timestamp":
		return knownType{of(shape.Timestamp), expandTimestamp, collapseTimestamp}
	case "google.protobuf.Duration":
		return knownType{of(shape.Duration), expandDuration, collapseDuration}
	case "google.type.Date":
		return knownType{of(shape.Date), expandDate, collapseDate}
	case "confluent.type.Decimal":
		return knownType{of(shape.Decimal), expandDecimal, collapseDecimal}
	case googleDecimal:
		return wrapper(of(shape.Decimal), "value")
	case "google.protobuf.Struct":
		return wrapper(&shape.Type{Kind: shape.Map, Elem: of(shape.JSON)}, "fields")
	case "google.protobuf.ListValue":
		return wrapper(&shape.Type{Kind: shape.List, Elem: of(shape.JSON)}, "values")
	case dynamicValue:
		return knownType{shape: of(shape.JSON), expand: expandValue}
	}
	if d.ParentFile().Path() == "google/protobuf/wrappers.proto" && d.Fields().Len() == 1 {
		return wrapper(scalarShape(d.Fields().Get(0)), "value")
	}
	return knownType{}
}

func wrapper(t *shape.Type, field string) knownType {
	return knownType{shape: t, expand: func(v any) (map[string]any, error) {
		return map[string]any{field: v}, nil
	}}
}

func expandValue(v any) (map[string]any, error) {
	field := formOfValue(v)
	switch field {
	case "null":
		v = "NULL_VALUE"
	case "boolean":
		field = "bool"
	case "object":
		field = "struct"
	case "number":
		text := numeral(v)
		x, _ := strconv.ParseFloat(text, 64)
		if !strings.ContainsAny(text, ".eE") && strconv.FormatFloat(x, 'f', -1, 64) != text {
			return nil, errors.New("an integer that a double cannot hold")
		}
	}
	return map[string]any{field + "_value": v}, nil
}

func itoa[T ~int | ~int64](n T) string { return strconv.FormatInt(int64(n), 10) }

func expandTimestamp(v any) (map[string]any, error) {
	t, err := instant(v, time.RFC3339Nano)
	if err == nil && t.UTC().Year() < 1 {
		err = errors.New("before the year 1")
	}
	return map[string]any{"seconds": itoa(t.Unix()), "nanos": itoa(t.Nanosecond())}, err
}

func collapseTimestamp(o *output, f knownFields) bool {
	return o.time(time.Unix(f.Seconds, f.Nanos), time.RFC3339Nano)
}

func expandDuration(v any) (map[string]any, error) {
	d, err := duration(v)
	return map[string]any{"seconds": itoa(d / time.Second), "nanos": itoa(d % time.Second)}, err
}

func collapseDuration(o *output, f knownFields) bool {
	d := time.Duration(f.Seconds)*time.Second + time.Duration(f.Nanos)
	text, err := payload.Marshal(isoDuration{d})
	if err != nil || int64(d/time.Second) != f.Seconds {
		return false
	}
	o.raw(string(text))
	return true
}

func expandDate(v any) (map[string]any, error) {
	t, err := instant(v, time.DateOnly)
	return map[string]any{
		"year": itoa(t.Year()), "month": itoa(t.Month()), "day": itoa(t.Day()),
	}, err
}

func collapseDate(o *output, f knownFields) bool {
	d := payload.Date{Year: f.Year, Month: time.Month(f.Month), Day: f.Day}
	return d.Valid() && o.time(d.Time(time.UTC), time.DateOnly)
}

func expandDecimal(v any) (map[string]any, error) {
	whole, fraction, err := decimal(v)
	if err != nil {
		return nil, err
	}
	return map[string]any{
		"value":     base64.StdEncoding.EncodeToString(twosComplement(whole+fraction, 0)),
		"precision": itoa(max(1, len(strings.TrimLeft(whole+fraction, "-0")))),
		"scale":     itoa(len(fraction)),
	}, nil
}

func collapseDecimal(o *output, f knownFields) bool {
	data, err := fromBase64(f.Value)
	return err == nil && o.decimal(data, f.Scale) == nil
}

// decimalText matches the sign, whole part, fraction and exponent of a google.type.Decimal.
var decimalText = regexp.MustCompile(`^(?:\+|(-))?(\d*)\.?(\d*)(?:[eE]([+-]?\d+))?$`)

// collapseDecimalText writes any spelling of a google.type.Decimal as a payload.Decimal with the
// same significant digits. The type defines an empty text as zero.
func collapseDecimalText(o *output, f knownFields) bool {
	parts := decimalText.FindStringSubmatch(cmp.Or(f.Value, "0"))
	if parts == nil || parts[2]+parts[3] == "" {
		return false
	}
	sign, digits := parts[1], strings.TrimLeft(parts[2]+parts[3], "0")
	exponent, _ := strconv.ParseInt(cmp.Or(parts[4], "0"), 10, 32) // a larger one is clamped
	scale := int64(len(parts[3])) - exponent

	if digits == "" && (scale < 0 || scale > maxDigits-int64(len("-0."))) {
		scale = 0
	}
	if scale > maxDigits || scale < -maxDigits {
		return false
	}
	o.name(sign + withPoint(cmp.Or(digits, "0"), int(scale)))
	return true
}

// rewrite replaces the object that starts at an offset with its collapsed form, if it has one.
func (k knownType) rewrite(o *output, start int) {
	var f knownFields
	end := len(o.json)
	if json.Unmarshal(o.json[start:], &f) == nil && k.collapse(o, f) {
		o.json = append(o.json[:start], o.json[end:]...)
	}
}
