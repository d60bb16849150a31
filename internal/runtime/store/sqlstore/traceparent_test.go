package sqlstore

import (
	"encoding/json"
	"maps"
	"testing"
)

func TestDecodeHeadersAgreesWithEncodingJSON(t *testing.T) {
	for _, rest := range []string{
		`"00-af"}`, ` "00-af"}`, `""}`, `"}`, `0}`, `"0"`, `"\u0030"}`, `"0","a":"b"}`, `"0\"}`,
	} {
		column := []byte(`{"traceparent":` + rest)
		var want map[string]string
		valid := json.Unmarshal(column, &want) == nil
		got, err := decodeHeaders(column)
		if valid != (err == nil) || valid && !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v, want %v", column, got, err, want)
		}
	}
}
