package outboxregistry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// Register returns a finding for each recorded schema of the service's own events that the registry
// lacks. If write is set, it registers those schemas; otherwise it only asks whether the registry
// would accept them. Only the command register of package operate calls it.
func (c *Codec) Register(ctx context.Context, write bool) ([]transport.Finding, error) {
	return c.register(ctx, write, false)
}

// RegisterAll is like Register, but also derives a schema for each json_schema subject, unless
// somebody else has registered its latest version. Register leaves those subjects alone, because a
// registry may refuse a team's own schema once the subject has a derived one.
func (c *Codec) RegisterAll(ctx context.Context, write bool) ([]transport.Finding, error) {
	return c.register(ctx, write, true)
}

func (c *Codec) register(
	ctx context.Context, write, derive bool,
) (all []transport.Finding, _ error) {
	if err := c.env.Err(); err != nil && !c.isPlainOnly() {
		return nil, fmt.Errorf("outboxregistry: %w", err)
	}
	derived := map[string]bool{} // by subject
	for _, e := range c.events {
		var err error
		r := registration{client: c.client, event: e, write: write}
		switch {
		case e.payload.Received:
		case derive && e.Schema.Codec == "json_schema" && !derived[e.Schema.Subject]:
			derived[e.Schema.Subject] = true
			err = c.registerDerived(ctx, &r)
		case e.payload.Definition != "":
			_, err = c.lookUp(ctx, e.Schema, e.payload)
			if errors.Is(err, errNotRegistered) {
				err = r.run(ctx)
			}
		}
		all = append(all, r.findings...)
		if isOutage(err) {
			return all, fmt.Errorf("outboxregistry: subject %s: %w", e.Schema.Subject, err)
		}
		if err != nil {
			all = append(all, e.finding(true, err.Error(), ""))
		}
	}
	return all, nil
}

// registerDerived registers one JSON Schema for all of the service's events in a subject.
func (c *Codec) registerDerived(ctx context.Context, r *registration) error {
	subject := r.event.Schema.Subject
	latest, err := c.version(ctx, subject, -1)
	if err != nil && !errors.Is(err, errNotRegistered) {
		return err
	}
	events := map[string]*shape.Payload{}
	for _, e := range c.events {
		if e.Schema.Subject == subject && !e.payload.Received {
			events[fmt.Sprintf("%s.v%d", e.Name, e.Version)] = e.payload
		}
	}
	text := convert.DeriveJSONSchema(events, latest.Schema.Schema)
	if text == "" {
		return nil
	}
	_, err = r.find(ctx, subject, r.schema(text))
	if errors.Is(err, errNotRegistered) {
		return r.add(ctx, subject, r.schema(text), "")
	}
	return err
}

var errIncompatible = errors.New("the registry finds the schema incompatible or invalid")

// registration registers one event's schema, after the references that the registry lacks.
type registration struct {
	client *sr.Client
	event  event
	write  bool

	references []sr.SchemaReference // so far; the version is 0 if a dry run left one out
	findings   []transport.Finding
}

func (r *registration) run(ctx context.Context) error {
	e := r.event
	record, err := parseRecorded(ctx, e.Schema, e.payload, nil)
	if err != nil {
		return fmt.Errorf("schema.definition is invalid or needs schema.references: %w", err)
	}
	if all := convert.Compare(e.payload, record); len(all) > 0 && all[0].Problem {
		return fmt.Errorf("schema.definition does not fit the event: %s", all[0])
	}
	for _, source := range e.payload.References {
		if err := r.reference(ctx, source); err != nil {
			return fmt.Errorf("reference %s: %w", source.Name, err)
		}
	}
	return r.add(ctx, e.Schema.Subject, r.schema(e.payload.Definition), "")
}

// schema returns a text with the earlier references that it can use. Avro has no import statements.
func (r *registration) schema(text string) sr.Schema {
	s := sr.Schema{Type: formats[r.event.Schema.Codec].kind, Schema: text}
	for _, ref := range r.references {
		if s.Type == sr.TypeAvro || strings.Contains(text, ref.Name) {
			s.References = append(s.References, ref)
		}
	}
	return s
}

// isComplete reports whether the registry has all the references of a schema.
func isComplete(s sr.Schema) bool {
	return !slices.ContainsFunc(s.References, func(r sr.SchemaReference) bool {
		return r.Version == 0
	})
}

// reference finds or registers a reference. As in Confluent's serialisers, its name is its subject.
func (r *registration) reference(ctx context.Context, source shape.Source) error {
	schema := r.schema(source.Text)
	version, err := r.find(ctx, source.Name, schema)
	if errors.Is(err, errNotRegistered) {
		err = r.add(ctx, source.Name, schema, "reference "+source.Name+" ")
		if err == nil && r.write {
			version, err = r.find(ctx, source.Name, schema)
		}
	}
	r.references = append(r.references,
		sr.SchemaReference{Name: source.Name, Subject: source.Name, Version: version})
	return err
}

// find returns the version of a subject that has a schema.
func (r *registration) find(ctx context.Context, subject string, s sr.Schema) (int, error) {
	if !isComplete(s) {
		return 0, errNotRegistered
	}
	found, err := r.client.LookupSchema(ctx, subject, s)
	if err != nil {
		return 0, classify(err)
	}
	return found.Version, nil
}

// check asks whether a schema is compatible with the versions that the subject's level covers,
// which is all of them if the level is transitive. Some registries can check only a named version.
func (r *registration) check(
	ctx context.Context, subject string, s sr.Schema,
) (sr.CheckCompatibilityResult, error) {
	const latest, byLevel = -1, -2
	result, err := r.client.CheckCompatibility(ctx, subject, byLevel, s)
	unsupported := []int{
		http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented,
	}
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	if ok && slices.Contains(unsupported, refusal.StatusCode) {
		return r.client.CheckCompatibility(ctx, subject, latest, s)
	}
	return result, err
}

// add registers a schema, or in a dry run checks the schema. label starts the finding.
func (r *registration) add(ctx context.Context, subject string, s sr.Schema, label string) error {
	var err error
	result, outcome := sr.CheckCompatibilityResult{Is: true}, "would be registered; add --write"
	switch {
	case r.write:
		outcome = "registered"
		_, err = r.client.RegisterSchema(ctx, subject, s, -1, -1)
	case isComplete(s):
		result, err = r.check(ctx, subject, s)
	default:
		outcome = "would be registered, but cannot be checked before its references; add --write"
	}
	refusal, isRefused := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil && !result.Is, isRefused &&
		(refusal.StatusCode == http.StatusConflict ||
			refusal.StatusCode == http.StatusUnprocessableEntity):
		return errIncompatible
	case err == nil, !r.write && errors.Is(classify(err), errNotRegistered): // the subject is new
		r.findings = append(r.findings, r.event.finding(false, label+outcome, ""))
		return nil
	}
	return classify(err)
}
