package gen_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type branchEdit struct{ name, old, new string }

// branchEdits each change or add one declaration of mergeBase. Many are neighbours in the catalogue
// or by name.
var branchEdits = []branchEdit{
	{"field-of-first-event", "reason: string\n", "reason: string\n      zone: string?\n"},
	{"second-event-deprecated", "was accepted.\n", "was accepted.\n    deprecated: Gone.\n"},
	{"event-at-start", "events:\n", "events:\n  order.paid@1: {payload: {}}\n"},
	{"event-in-middle", "  order.placed@1:\n", packed + "  order.placed@1:\n"},
	{"event-at-end", "\nconsumers:\n", "  order.picked@1: {payload: {}}\n\nconsumers:\n"},
	{"consumer-added", "  stock:", "  mail: {handles: [order.cancelled@1]}\n\n  stock:"},
	{"consumer-changed", "billing: {handles: [", "billing: {handles: [order.cancelled@1, "},
	{"enum-value", "[web]", "[web, app]"},
	{"field-of-type", "amount: int64", `amount: int64, unit: "string?"`},
	{"type-added", "  Money:", "  Level: {type: int64}\n\n  Money:"},
}

const mergeBase = reviewed + `
types:
  Channel: {enum: [web], open: true}

  Money:
    fields: {amount: int64}
`

func (r repository) branch(name, catalogue string) {
	r.git("checkout", "--quiet", "-b", name, "main")
	r.commit(catalogue)
}

// merge fails the test if two branches conflict, or if the result needs regenerating.
func (r repository) merge(ours, theirs string) {
	r.git("checkout", "--quiet", "--force", "--detach", ours)
	r.git("merge", "--quiet", "--message=merge", theirs)
	_, changes := r.changes()
	for _, w := range changes.All() {
		r.Errorf("%s is stale after the merge", w.Path)
	}
}

func mergeAllPairs(t *testing.T, base string, edits []branchEdit) {
	r := newRepository(t)
	r.commit(base)
	attributes := filepath.Join(r.dir, ".git", "info", "attributes")
	if err := os.WriteFile(attributes, []byte("* merge=text\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, e := range edits {
		r.branch(e.name, strings.Replace(base, e.old, e.new, 1))
	}
	for i, ours := range edits {
		for _, theirs := range edits[:i] {
			t.Run(ours.name+"+"+theirs.name, func(t *testing.T) {
				repository{t, r.dir}.merge(ours.name, theirs.name)
			})
		}
	}
}

func TestFieldsOfOneEventMergeWithUnionDriver(t *testing.T) {
	t.Parallel()
	r := newRepository(t)
	r.branch("one",
		strings.Replace(reviewed, "customer_id:", "note: string?\n      customer_id:", 1))
	r.branch("other", strings.Replace(reviewed, "email:", "gift: bool?\n      email:", 1))
	r.merge("one", "other")
}
