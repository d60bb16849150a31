package compat

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// compareRemainingAttributes compares the attributes of a field or type, except those listed in
// own, which the caller compares itself. Any change counts as breaking, so a key that is added to
// the catalogue's language is checked even before it has its own rule.
func (c *comparer) compareRemainingAttributes(
	o owner, at []string, subject string, old, next any, own ...string,
) {
	before, after := attributes(old), attributes(next)
	for _, name := range keys(before, after) {
		a, b := before[name], after[name]
		if a == b || slices.Contains(own, name) {
			continue
		}
		c.addViolation(diag.FieldSameType, wire|Source, below(at, name), subject,
			fmt.Sprintf("%s of %s is %s", name, subject, was(a, b)), o.help)
	}
}

// attributes returns the attributes of a part of the model as text, by their keys in the catalogue.
// It omits those that are not set.
func attributes(part any) map[string]string {
	set := map[string]string{}
	v := reflect.ValueOf(part)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			continue
		}
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		switch f := reflect.Indirect(v.Field(i)); f.Kind() {
		case reflect.Struct, reflect.Map, reflect.Slice:
			text, _ := json.Marshal(f.Interface()) // The lock stores this value, so it encodes.
			set[name] = string(text)
		default:
			set[name] = fmt.Sprint(f.Interface())
		}
	}
	return set
}
