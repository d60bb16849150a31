// Package openapi describes a catalogue's routes in OpenAPI 3.1.
package openapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/payloadschema"
)

type object = map[string]any

// schemas collects the JSON Schemas that routes use.
type schemas struct{ *payloadschema.Builder }

func link(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// Render returns the document as JSON, or nil if no endpoint has a route. marker is the value of
// its first member, x-generated.
func Render(c *catalogue.Catalogue, marker string) ([]byte, error) {
	s, paths := schemas{payloadschema.New("#/components/schemas/")}, map[string]object{}
	s.Defs[problemName] = problemSchema()
	for _, e := range c.Endpoints {
		if e.Path == "" {
			continue
		}
		if paths[e.Path] == nil {
			paths[e.Path] = object{}
		}
		paths[e.Path][strings.ToLower(e.Method)] = s.operation(e)
	}
	if len(paths) == 0 {
		return nil, nil
	}
	order := orderOf(c)
	text, err := json.MarshalIndent(struct {
		Marker     string  `json:"x-generated"`
		Version    string  `json:"openapi"`
		Info       object  `json:"info"`
		Paths      ordered `json:"paths"`
		Components object  `json:"components"`
	}{
		marker, "3.1.0", object{"title": c.Service, "version": "1"},
		ordered{order, paths}, object{"schemas": ordered{order, s.Defs}},
	}, "", "  ")
	return append(text, '\n'), err
}

func (s schemas) operation(e *catalogue.Endpoint) object {
	parameters := []object{keyParameter(e)}
	for _, f := range e.Params {
		parameters = append(parameters,
			object{"name": f.Name, "in": "path", "required": true, "schema": s.Value(f)})
	}
	body := s.Fields(slices.DeleteFunc(slices.Clone(e.Request),
		func(f *catalogue.Field) bool { return slices.Contains(e.Params, f) }))
	s.Defs[e.GoName+"Request"] = body
	return payloadschema.Describe(object{
		"operationId": e.GoName,
		"parameters":  parameters,
		"requestBody": object{
			"required": body["required"] != nil,
			"content":  content("application/json", e.GoName+"Request"),
		},
		"responses": s.responses(e),
	}, e.Doc, e.Deprecated)
}

func keyParameter(e *catalogue.Endpoint) object {
	schema := object{"type": "string", "format": "uuid"}
	if e.Key == "text" {
		schema = object{"type": "string", "maxLength": 255, "pattern": `^[!#-~][ -~]*$`}
	}
	return object{
		"name": "Idempotency-Key", "in": "header", "required": !e.OptionalKey, "schema": schema,
		"description": fmt.Sprintf("A random value, repeated in every retry. It lasts %v.", e.TTL),
	}
}

func (s schemas) responses(e *catalogue.Endpoint) object {
	problems := map[int]string{
		400: "The key or the request is invalid.",
		409: "A request with this key is still running. Retry with the same key.",
		413: fmt.Sprintf("The body exceeds %d bytes or has too many values.", e.MaxRequestBytes),
		415: "The body is not uncompressed JSON.",
		422: "The key was used for a different request.",
		500: "The request failed.",
		503: "The outcome is unknown. Retry with the same key.",
	}
	if e.Finish != nil && e.Finish.Job.Unique != nil {
		problems[409] += "\n\nCode `idempotency_job_exists`. Another request started this work."
	}
	for _, x := range e.Errors {
		problems[x.Status] = strings.TrimSpace(
			fmt.Sprintf("%s\n\nCode `%s`. %s", problems[x.Status], x.Name, x.Doc))
	}
	headers := object{"Idempotency-Replayed": header("true if this is a stored response.")}
	for _, name := range e.Headers {
		headers[name] = header("Stored with the response.")
	}
	success := object{"description": "The request was applied.", "headers": headers}
	if e.Status != http.StatusNoContent && e.Status != http.StatusResetContent {
		s.Defs[e.GoName+"Response"] = s.Fields(e.Response)
		success["content"] = content("application/json", e.GoName+"Response")
	}
	all := object{strconv.Itoa(e.Status): success}
	for status, text := range problems {
		r := object{"description": text}
		r["content"] = content("application/problem+json", problemName)
		if status == http.StatusConflict || status == http.StatusServiceUnavailable {
			r["headers"] = object{"Retry-After": header("Seconds to wait before a retry.")}
		}
		all[strconv.Itoa(status)] = r
	}
	return all
}

func header(doc string) object {
	return object{"description": doc, "schema": object{"type": "string"}}
}

func content(media, schema string) object { return object{media: object{"schema": link(schema)}} }

// problemName is the name of the schema of error responses. It contains a dot, so it cannot clash
// with a type of the catalogue.
const problemName = "outboxgen.Problem"

func problemSchema() object {
	text := object{"type": "string"}
	return object{
		"type": "object", "required": []string{"type", "title", "status", "code"},
		"properties": object{
			"type": text, "title": text, "status": object{"type": "integer"},
			"code": text, "detail": text,
		},
	}
}
