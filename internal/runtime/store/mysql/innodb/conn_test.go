package innodb

import (
	"fmt"
	"testing"
)

func TestBoundStatementIsValidUTF8(t *testing.T) {
	query, args := bind("payload ?, ?, ?", []any{[]byte{1, 0xff}, "\xc3", "é"})
	const want = "payload UNHEX(?), UNHEX(?), ? [01ff c3 é]"
	if got := fmt.Sprintf("%s %s", query, args); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
