package members

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// recorder keeps the errors of a test.
type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Error(args ...any) { r.errors += fmt.Sprint(args...) }

func TestCoverReportsEachDifference(t *testing.T) {
	for name, c := range map[string]struct {
		declared string
		table    map[string]int
		exempt   map[string]string
		want     string
	}{
		"a case or a reason for each": {
			"A B", map[string]int{"A": 0}, map[string]string{"B": "why"}, "",
		},
		"no members":              {"", nil, nil, "no member was found"},
		"a new last member":       {"A B", map[string]int{"A": 0}, nil, "B has no case"},
		"an empty reason":         {"A", nil, map[string]string{"A": ""}, "A has no case"},
		"a case without a member": {"A", map[string]int{"A": 0, "B": 0}, nil, "not declare B"},
		"a reason without a member": {
			"A", map[string]int{"A": 0}, map[string]string{"B": "why"}, "not declare B",
		},
		"a case and a reason": {
			"A", map[string]int{"A": 0}, map[string]string{"A": "why"}, "needs no exemption",
		},
	} {
		r := &recorder{TB: t}
		Cover(r, strings.Fields(c.declared), c.table, c.exempt)
		if !strings.Contains(r.errors, c.want) || (r.errors == "") != (c.want == "") {
			t.Errorf("%s: got the errors %q, want %q", name, r.errors, c.want)
		}
	}
}

type Inner struct{ Promoted int }

type outer struct {
	Inner
	Own, hidden int
}

func (o outer) ByValue() int    { return o.hidden }
func (o *outer) ByPointer() int { return o.hidden }

func TestMembersAreListed(t *testing.T) {
	sample := Source(t, "internal/testutil/members/testdata/sample")
	for want, got := range map[string][]string{
		"Promoted Own":                 Fields[outer](),
		"ByPointer ByValue":            Methods[*outer](),
		"Done failed Late Lost Second": sample.Constants("Result"),
		"First Checked InSecondFile":   sample.Returning("Result"),
	} {
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("got the members %v, want %s", got, want)
		}
	}
}
