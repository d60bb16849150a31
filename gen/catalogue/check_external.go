package catalogue

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// The runtime identifies a tombstone by these values of Places.Type and Event.WireType.
const tombstonePlace, tombstoneType = "broker.tombstone", "(tombstone)"

func (x *Places) isTombstone() bool {
	return x != nil && slices.Equal(x.Type, []string{tombstonePlace})
}

// resolveExternalOptions checks tombstones and optional keys, and completes a tombstone's places.
func (k *checker) resolveExternalOptions(e *eventDraft) {
	x := e.Places
	if x != nil && x.OptionalKey && len(x.Key) == 0 {
		k.add(diag.New(diag.WireFormat, e.Pos, "%s has optional_key, but no place for its key",
			e.TypeName()).WithHelp("add external.key, such as body.customer"))
	}
	if !x.isTombstone() {
		return
	}
	if e.WireType != "" {
		k.add(diag.New(diag.WireFormat, e.Pos, "%s is a tombstone, which has no type",
			e.TypeName()).WithHelp("remove wire_type"))
	}
	if e.WireType = tombstoneType; x.ID == nil {
		x.ID = []string{}
	}
}

// checkPersonalPlaces refuses an event whose type, id or key is read from personal data.
func (k *checker) checkPersonalPlaces(e *eventDraft) {
	x := cmp.Or(e.Places, new(Places))
	for i, places := range [][]string{x.Type, x.ID, x.Key} {
		for _, place := range places {
			path, inside := strings.CutPrefix(place+".", cmp.Or(x.Payload, "body")+".")
			if !inside {
				continue
			}
			steps := strings.FieldsFunc(path, func(r rune) bool { return r == '.' })
			if f := k.personalField(e.fieldDrafts, steps); f != nil {
				what := []string{"type", "id", "key"}[i]
				shown := "the " + what
				if what == "id" {
					shown = "its hash in the id"
				}
				k.add(diag.New(diag.EventKeyPII, e.Pos,
					"%s is personal data, but %s of %s appears in logs and lists",
					place, shown, e.TypeName()).
					WithHelp("choose another place for external.%s", what).
					WithRelated(f.Pos, "field %s", f.Name))
			}
		}
	}
}

// personalField returns a pii field on a path through JSON members and list indexes, or nil.
func (k *checker) personalField(fields []*fieldDraft, steps []string) *fieldDraft {
	isNext := func(f *fieldDraft) bool {
		return len(steps) > 0 && pathStep.Replace(f.JSONName) == steps[0]
	}
	for _, f := range fields {
		rest := steps
		switch {
		case isNext(f):
			rest = steps[1:]
		case f.Whole, f.Rest && !slices.ContainsFunc(fields, isNext):
		default:
			continue
		}
		if f.PII {
			return f
		}
		r := f.Type
		for ; r.Elem != nil && len(rest) > 0; r = *r.Elem {
			rest = rest[1:]
		}
		if found := k.personalFieldOf(r.Named, rest); found != nil {
			return found
		}
	}
	return nil
}

func (k *checker) personalFieldOf(t *Type, steps []string) *fieldDraft {
	if k.draftOf[t] == nil {
		return nil
	}
	variants := []*Type{t}
	if t.Union != nil {
		for _, m := range t.Union.Members {
			variants = append(variants, m.Type)
		}
	}
	for _, variant := range variants {
		if draft := k.draftOf[variant]; draft != nil {
			if f := k.personalField(draft.fieldDrafts, steps); f != nil {
				return f
			}
		}
	}
	return nil
}
