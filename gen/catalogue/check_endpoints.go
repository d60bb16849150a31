package catalogue

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// resolveEndpoints resolves the fields, events and jobs that endpoints refer to.
func (k *checker) resolveEndpoints() {
	for _, e := range k.endpointDrafts {
		if !e.valid {
			continue
		}
		k.Endpoints = append(k.Endpoints, e.Endpoint)
		e.Emits, e.Enqueues = k.emitted(e.Name, e.emittedNames)
		for _, w := range e.ignoreWords {
			e.Ignore = append(e.Ignore, k.ignoredMember(e, w))
		}
		k.resolveRouteParams(e)
		if e.finishWord.isSet() {
			k.checkFinishingJob(e)
		}
		if len(e.Response) > 0 &&
			(e.Status == http.StatusNoContent || e.Status == http.StatusResetContent) {
			k.add(diag.New(diag.EndpointResponse, e.statusPos,
				"status %d has no body, but the response has fields", e.Status).
				WithHelp("use status 200 or 201"))
		}
	}
	k.checkRouteConflicts()
}

// ignoredMember returns the JSON names along a dotted path. If the request declares no fields, the
// path already consists of JSON names.
func (k *checker) ignoredMember(e *endpointDraft, w word) []string {
	path := strings.Split(w.text, ".")
	if len(e.Request) == 0 {
		return path
	}
	if strings.Contains(e.Path, "{"+w.text+"}") {
		k.add(diag.New(diag.EndpointIgnore, w.pos, "%q is in the path, which is always compared",
			w.text).WithHelp("remove it from ignore, or send it in the body"))
	}
	fields := e.request.fieldDrafts
	for i, name := range path {
		f := findField(fields, name)
		if f == nil || f.Rest {
			k.add(diag.New(diag.EndpointIgnore, w.pos, "%q is not a field of the request of %s",
				w.text, e.Name).WithHelp("name a request field, or a dotted path through structs"))
			return nil
		}
		if path[i], fields = f.JSONName, nil; f.Type.Named != nil {
			fields = k.draftOf[f.Type.Named].fieldDrafts
		}
	}
	return path
}

// resolveRouteParams resolves the wildcards of a route to request fields.
func (k *checker) resolveRouteParams(e *endpointDraft) {
	for segment := range strings.SplitSeq(e.Path, "/") {
		name, ok := wildcard(segment)
		if !ok {
			continue
		}
		report := func(problem, help string) {
			k.add(diag.New(diag.EndpointRoute, e.routeWord.pos, "%s %s", segment, problem).
				WithHelp("%s", help))
		}
		switch f := findField(e.request.fieldDrafts, name); {
		case f == nil:
			report("is not a field of the request", "declare "+name+" under request")
		case f.expr == nil: // already reported
		case slices.Contains(e.Params, f.Field):
			report("appears twice in the route", "use each field once")
		case f.Type.MayLack() || f.Const != nil || !f.Type.Base().IsKey():
			report("cannot be part of a path", "use a required string, uuid, integer or date")
		case f.PII:
			report("is personal data, and paths appear in logs", "send it in the body")
		default:
			e.Params = append(e.Params, f.Field)
		}
	}
}

// checkRouteConflicts reports routes that would make http.ServeMux panic, or the OpenAPI document
// invalid.
func (k *checker) checkRouteConflicts() {
	mux, paths := http.NewServeMux(), map[string]string{}
	for _, e := range k.endpointDrafts {
		shape := wildcards.ReplaceAllString(e.Path, "{}")
		// Skip a route with invalid wildcards, which resolveRouteParams has reported.
		if e.Path != "" && len(e.Params) == strings.Count(e.Path, "{") &&
			!register(mux, e.Method+" "+e.Path) {
			k.add(diag.New(diag.EndpointRoute, e.routeWord.pos,
				"%s conflicts with the route of an earlier endpoint", e.routeWord.text).
				WithHelp("change the method or path"))
		} else if other := paths[shape]; other != "" && other != e.Path {
			k.add(diag.New(diag.EndpointRoute, e.routeWord.pos,
				"%s differs from %s only in the names of its parameters", e.Path, other).
				WithHelp("use the same names, as OpenAPI requires"))
		}
		paths[shape] = e.Path
	}
}

var wildcards = regexp.MustCompile(`\{[^}]*\}`)

func register(mux *http.ServeMux, pattern string) (ok bool) {
	defer func() { ok = recover() == nil }()
	mux.Handle(pattern, http.NotFoundHandler())
	return true
}

// checkFinishingJob checks that the result of an endpoint's job can be read as its response.
func (k *checker) checkFinishingJob(e *endpointDraft) {
	if !e.routeWord.isSet() {
		k.add(diag.New(diag.EndpointFinish, e.finishWord.pos, "finish needs a generated handler").
			WithHelp("add a route to %s", e.Name))
	}
	if e.OptionalKey {
		k.add(diag.New(diag.EndpointFinish, e.finishWord.pos,
			"finish needs a key, with which the client fetches the result").
			WithHelp("remove optional_key from %s", e.Name))
	}
	j := k.jobsByName[e.finishWord.text]
	if j == nil {
		k.reportUnknownJob(diag.EndpointFinish, e.finishWord)
		return
	}
	e.Finish.Job = j.Job
	for _, f := range e.Response {
		i := slices.IndexFunc(j.Result, func(r *Field) bool { return r.JSONName == f.JSONName })
		if i < 0 && f.isRequired() || i >= 0 && !readsAll(f, j.Result[i]) {
			k.add(diag.New(diag.EndpointFinish, f.Pos,
				"response field %s does not match the result of %s", f.Name, j.TypeName()).
				WithHelp("declare it identically in both, or remove response to return the result").
				WithRelated(j.Pos, "the job"))
		}
	}
}

// readsAll reports whether reader accepts every value of writer.
func readsAll(reader, writer *Field) bool {
	written := writer.Type
	written.Optional = written.Optional || reader.Type.Optional
	return reader.Type.String() == written.String() && reader.Encode == writer.Encode &&
		(reader.Const == nil || writer.Const != nil && *reader.Const == *writer.Const) &&
		(!reader.Constraints.Any() || reader.Constraints.equal(writer.Constraints))
}
