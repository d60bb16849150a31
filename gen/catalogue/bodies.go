package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// newBody returns the struct for a job's arguments or result, or an endpoint's request or response.
// Bodies are checked and generated like types that are declared in place.
func newBody(owner, role, goName string, pos diag.Pos, valid bool) *typeDraft {
	return &typeDraft{
		Type:  &Type{Name: goName, GoName: goName, Owner: owner, Role: role, Pos: pos},
		place: role, valid: valid,
	}
}

// addBodies indexes the jobs and adds all bodies to the types.
func (k *checker) addBodies() {
	k.jobsByName = map[string]*jobDraft{}
	for _, j := range k.jobDrafts {
		if j.valid {
			k.jobsByName[j.TypeName()] = j
		}
		j.Args, j.Result = j.args.fields(), j.result.fields()
		k.typeDrafts = append(k.typeDrafts, j.args, j.result)
	}
	for _, e := range k.endpointDrafts {
		e.Request, e.Response = e.request.fields(), e.response.fields()
		switch j := k.jobsByName[e.finishWord.text]; {
		case e.response != nil || !e.routeWord.isSet():
		case j != nil && j.result != nil:
			e.Response = j.Result
		default:
			e.response = e.body("response", nil)
		}
		k.typeDrafts = append(k.typeDrafts, e.request, e.response)
	}
	k.typeDrafts = slices.DeleteFunc(k.typeDrafts, func(t *typeDraft) bool { return t == nil })
}

// fields returns the fields of t, which may be nil.
func (t *typeDraft) fields() []*Field {
	if t == nil {
		return nil
	}
	return fieldsOf(t.fieldDrafts)
}

// isRequired reports whether a reader rejects an object that lacks the field.
func (f *Field) isRequired() bool { return !f.Type.Optional && f.Default == nil && !f.Rest }
