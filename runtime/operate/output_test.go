package operate

import (
	"strings"
	"testing"
)

func TestTableAlignsRowsWhoseLastCellIsEmpty(t *testing.T) {
	var got strings.Builder
	rows := newTable(&got)
	rows.row("NOTE", "ERROR")
	rows.row("queued", "")
	rows.row("retrying", "a bug")
	rows.flush()
	if want := "NOTE      ERROR\nqueued\nretrying  a bug\n"; got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
