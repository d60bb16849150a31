package pgsql

import (
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// encode converts an argument to one that every driver sends as pgx would.
func encode(arg any) any {
	if t, ok := arg.(time.Time); ok {
		if t.IsZero() {
			return "0001-01-01 00:00:00Z" // bun's pgdriver would send NULL
		}
		return t.UTC().Truncate(time.Microsecond) // the server would round it
	}
	switch v := reflect.ValueOf(arg); {
	case v.Kind() != reflect.Slice:
		return arg
	case v.IsNil():
		return nil
	case v.Type().Elem().Kind() == reflect.Uint8:
		return arg
	default:
		text := []byte{'{'}
		for i := range v.Len() {
			if i > 0 {
				text = append(text, ',')
			}
			text = appendElement(text, v.Index(i).Interface())
		}
		return string(append(text, '}'))
	}
}

var escapeElement = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// appendElement appends an element of an array literal.
func appendElement(text []byte, element any) []byte {
	switch e := element.(type) {
	case nil:
		return append(text, "NULL"...)
	case driver.Valuer:
		value, _ := e.Value() // a UUID, which cannot fail
		return appendElement(text, value)
	case string:
		return append(append(append(text, '"'), escapeElement.Replace(e)...), '"')
	case []byte:
		if e == nil {
			return appendElement(text, nil)
		}
		return hex.AppendEncode(append(text, `\\x`...), e)
	}
	return fmt.Append(text, element)
}

// Scan copies a row of a Result into destinations of the types that sqlc uses for pgx.
func Scan(row []any, dest ...any) error {
	if len(row) != len(dest) {
		return fmt.Errorf("the row has %d columns, not %d", len(row), len(dest))
	}
	for i, value := range row {
		if err := scan(value, dest[i]); err != nil {
			return fmt.Errorf("column %d: %w", i+1, err)
		}
	}
	return nil
}

func scan(value, dest any) error {
	if b, ok := value.([]byte); ok {
		if d, ok := dest.(*[]byte); ok {
			if *d = b; b == nil {
				*d = []byte{} // nil stands for NULL
			}
			return nil
		}
		value = string(b)
	}
	switch d := dest.(type) {
	case sql.Scanner:
		return d.Scan(value)
	case *[]int64:
		text, _ := value.(string)
		return json.Unmarshal([]byte("["+strings.Trim(text, "{}")+"]"), d)
	}
	to, from := reflect.ValueOf(dest).Elem(), reflect.ValueOf(value)
	switch {
	case value == nil && (to.Kind() == reflect.Slice || to.Kind() == reflect.Interface):
		to.SetZero()
	case value != nil && from.Type().AssignableTo(to.Type()):
		to.Set(from)
	case from.CanInt() && to.CanInt() && !to.OverflowInt(from.Int()):
		to.SetInt(from.Int())
	default:
		return fmt.Errorf("cannot scan %T into %T", value, dest)
	}
	return nil
}
