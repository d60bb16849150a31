package console

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
)

func TestLargeCountNeverCoversOtherRows(t *testing.T) {
	const n = maxListed + 1
	rows := make([]operation.Row, n+10)
	for i := range rows {
		rows[i].Seq = int64(i)
	}
	c := newCount(rows[:n], time.Now())
	if got, err := c.counted(rows); err != nil || !slices.Equal(got, rows[:n]) {
		t.Errorf("with new rows: got %d rows and %v, want %d", len(got), err, n)
	}
	replayed := slices.Clone(rows)
	replayed[7].Revision++
	for _, changed := range [][]operation.Row{rows[1:], rows[:n-1], replayed} {
		if got, err := c.counted(changed); !errors.Is(err, errChanged) {
			t.Errorf("got %d rows and %v, want a refusal", len(got), err)
		}
	}
}

func TestLargestListedCountFitsInAForm(t *testing.T) {
	rows := make([]operation.Row, maxListed)
	for i := range rows {
		rows[i].Seq = int64(i)
	}
	text, _ := json.Marshal(newCount(rows, time.Now()))
	if size := len(url.QueryEscape(string(text))); size > maxForm/2 {
		t.Errorf("the count has %d bytes", size)
	}
}

func TestDocumentsKeepTheirTextWithinLimits(t *testing.T) {
	show := func(data string) string {
		var text strings.Builder
		r := &request{reveal: &reveal{}, route: route{reveals: true}}
		for _, token := range r.document("", []byte(data), nil).Tokens {
			text.WriteString(operation.Escape(token.Text))
		}
		return text.String()
	}
	for data, want := range map[string]string{
		`{"a\":":["},",1e9,{}]}`: "{\n  \"a\\\":\": [\n    \"},\",\n    1e9,\n    {}\n  ]\n}",
		"]\xff\u202e":            "]\ufffd\\u202e",
	} {
		if got := show(data); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, data := range []string{
		strings.Repeat("[", 9000) + strings.Repeat("]", 9000),
		`"` + strings.Repeat("x", 2<<20) + `"`,
	} {
		if size := len(show(data)); size > 1<<20 {
			t.Errorf("%d bytes became %d", len(data), size)
		}
	}
}
