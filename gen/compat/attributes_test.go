package compat

import (
	"testing"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// An attribute that the language gets some day breaks readers until somebody says otherwise.
func TestAnAttributeWithoutARuleBreaksReaders(t *testing.T) {
	t.Parallel()
	type union struct {
		Tag string `json:"tag"`
	}
	type part struct {
		Type   string `json:"type"`
		Encode string `json:"encode,omitempty"`
		Union  *union `json:"union,omitempty"`
	}
	c := &comparer{}
	old := part{Type: "int64", Union: &union{Tag: "kind"}}
	next := part{Type: "int32", Encode: "string", Union: &union{Tag: "type"}}
	c.compareRemainingAttributes(owner{}, nil, "Payment", old, next, "type")
	want := map[string]string{
		"encode of Payment is string, but was not set":               diag.FieldSameType,
		`union of Payment is {"tag":"type"}, but was {"tag":"kind"}`: diag.FieldSameType,
	}
	if len(c.changes) != len(want) {
		t.Errorf("got %d changes, want %d", len(c.changes), len(want))
	}
	for _, change := range c.changes {
		if want[change.Text] != change.Rule || change.Breaks != wire|Source {
			t.Errorf("got %+v", change)
		}
	}
}
