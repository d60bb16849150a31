package sqlstore

import "bytes"

// loneTraceparent returns the traceparent of a headers column that holds nothing else. Most traced
// events have such a column, and encoding/json takes several times as long to decode it.
func loneTraceparent(column []byte) (string, bool) {
	value, named := bytes.CutPrefix(column, []byte(`{"traceparent":`))
	value, opened := bytes.CutPrefix(bytes.TrimLeft(value, " "), []byte(`"`))
	value, closed := bytes.CutSuffix(value, []byte(`"}`))
	if !named || !opened || !closed || len(bytes.TrimLeft(value, "0123456789abcdef-")) > 0 {
		return "", false
	}
	return string(value), true
}
