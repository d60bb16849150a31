package payload_test

import (
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/payload"
)

func TestUnmarshalLimitedReadsWholeNumbersExactly(t *testing.T) {
	for text, want := range map[string]string{
		"5.0": "5", "-1.5E2": "-150", "9007199254740993.0": "9007199254740993",
		"5.000000000000000000001": "error", "1e19": "error", "1e-999999": "error", `"5.0"`: "error",
	} {
		var v struct{ N int64 }
		got := "error"
		if payload.UnmarshalLimited([]byte(`{"N":`+text+`}`), &v) == nil {
			got = fmt.Sprint(v.N)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
