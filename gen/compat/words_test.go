package compat_test

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
)

// Each text of these changes is a word that appears nowhere else.
var (
	breakingChange = compat.Change{
		Text: "alpha", Rule: diag.KeySame, Severity: diag.Error, Breaks: compat.Topology,
		Help: "remedy", Reaches: "everything",
		Consumers: []compat.Consumer{{Service: "shop", Name: "mail"}},
	}
	acceptedChange = compat.Change{
		Text: "beta", Rule: diag.KeySame, Severity: diag.Error, Help: "needless",
		Accepted: &catalogue.Exception{Reason: "agreed"},
	}
	riskyChange      = compat.Change{Text: "gamma", Rule: diag.HeadersSame, Severity: diag.Warning}
	compatibleChange = compat.Change{Text: "delta"}
)

type writer = func(io.Writer, []compat.Change) error

func printed(t *testing.T, write writer, c ...compat.Change) string {
	t.Helper()
	var b strings.Builder
	if err := write(&b, c); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func writeMarkdown(w io.Writer, changes []compat.Change) error {
	return compat.WriteMarkdown(w, "shop", changes)
}

func TestMarkdownShowsAChangeOnceWithWhatIsKnownOfIt(t *testing.T) {
	t.Parallel()
	all := strings.Fields("Breaking Accepted Warnings Compatible SAME breaks Affects Fix " +
		"Consumers remedy everything mail agreed needless")
	for want, change := range map[string]compat.Change{
		"Breaking SAME breaks Affects Fix Consumers remedy everything mail": breakingChange,
		"Accepted SAME agreed": acceptedChange,
		"Warnings SAME":        riskyChange,
		"Compatible":           compatibleChange,
	} {
		text := printed(t, writeMarkdown, change)
		got := slices.DeleteFunc(slices.Clone(all),
			func(word string) bool { return !strings.Contains(text, word) })
		if strings.Join(got, " ") != want || strings.Count(text, change.Text) != 1 {
			t.Errorf("got %q, want %q, in\n%s", got, want, text)
		}
	}
}

func TestOnlyAnEmptyListIsReportedAsNoChange(t *testing.T) {
	t.Parallel()
	const none = "no contract change"
	for _, write := range []writer{compat.WriteText, writeMarkdown} {
		empty, other := printed(t, write), printed(t, write, compatibleChange)
		if !strings.Contains(empty, none) || strings.Contains(other, none) {
			t.Errorf("got %q without a change, and %q with one", empty, other)
		}
	}
}

func TestTextHasALineForTheConsumersOfAChange(t *testing.T) {
	t.Parallel()
	text := printed(t, compat.WriteText, breakingChange, compatibleChange)
	if strings.Count(text, "\n") != 3 || !strings.Contains(text, "mail of shop") {
		t.Errorf("got\n%s", text)
	}
	if line := acceptedChange.Line(); !strings.HasPrefix(line, "accepted") {
		t.Errorf("got %q for an accepted change", line)
	}
}

func TestAnAcceptedChangeIsNotBreaking(t *testing.T) {
	t.Parallel()
	type change struct {
		Breaking bool
		Accepted string
	}
	var got struct{ Changes []change }
	writeJSON := func(w io.Writer, changes []compat.Change) error {
		return compat.WriteJSON(w, "shop", changes)
	}
	text := printed(t, writeJSON, breakingChange, acceptedChange, riskyChange)
	if err := json.Unmarshal([]byte(text), &got); err != nil {
		t.Fatal(err)
	}
	if want := []change{{true, ""}, {false, "agreed"}, {}}; !slices.Equal(got.Changes, want) {
		t.Errorf("got %v, want %v", got.Changes, want)
	}
}
