package outboxregistry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
)

var (
	errNotRegistered = errors.New("not registered")
	errRefused       = errors.New("the registry refused the credentials")
)

var notFound = []int{
	sr.ErrSubjectNotFound.Code, sr.ErrVersionNotFound.Code, sr.ErrSchemaNotFound.Code,
}

// classify treats every failure as an outage, except the registry's own report that something does
// not exist. A proxy's 404 is not one. The response's text is left out, since it may echo a secret.
func classify(err error) error {
	r, isResponse := errors.AsType[*sr.ResponseError](err)
	switch {
	case !isResponse:
		return outbox.Unreachable(fmt.Errorf("the registry is unreachable: %w", err))
	case r.StatusCode == http.StatusNotFound && slices.Contains(notFound, r.ErrorCode):
		return errNotRegistered
	case r.StatusCode == http.StatusUnauthorized, r.StatusCode == http.StatusForbidden:
		return outbox.Unreachable(fmt.Errorf("%w (status %d)", errRefused, r.StatusCode))
	}
	return outbox.Unreachable(fmt.Errorf("the registry answered with status %d and error code %d",
		r.StatusCode, r.ErrorCode))
}

// registered is a parsed schema of the registry.
type registered struct {
	convert.Schema
	references []convert.Source
}

// schema returns the schema with an id.
func (c *Codec) schema(ctx context.Context, id schemaID) (*registered, error) {
	return c.schemas.get(ctx, id, forever, func(ctx context.Context) (*registered, error) {
		if err := c.env.Err(); err != nil {
			return nil, outbox.Unreachable(err)
		}
		found, err := id.fetch(ctx, c.client)
		if err != nil {
			return nil, fmt.Errorf("schema %s: %w", id, classify(err))
		}
		schema, err := c.parse(ctx, found)
		if err != nil {
			return nil, fmt.Errorf("schema %s: %w", id, err)
		}
		c.missing.found(id)
		return schema, nil
	})
}

func (c *Codec) parse(ctx context.Context, s sr.Schema) (*registered, error) {
	r := references{client: c.client, seen: map[sr.SchemaReference]bool{}}
	if err := r.fetch(ctx, s); err != nil {
		return nil, err
	}
	schema, err := parseText(ctx, s.Type, s.Schema, r.sources)
	return &registered{schema, r.sources}, err
}

func parseText(
	ctx context.Context, kind sr.SchemaType, text string, references []convert.Source,
) (convert.Schema, error) {
	switch kind {
	case sr.TypeProtobuf:
		// A deadline must not make the schema look invalid.
		return convert.ParseProtobuf(context.WithoutCancel(ctx), text, references)
	case sr.TypeJSON:
		return convert.ParseJSONSchema(text, references)
	}
	return convert.ParseAvro(text, references)
}

// versions returns the versions of a subject, newest first.
func (c *Codec) versions(ctx context.Context, subject string) ([]int, error) {
	all, err := c.client.SubjectVersions(ctx, subject)
	if err != nil {
		return nil, classify(err)
	}
	slices.Sort(all)
	slices.Reverse(all)
	return all, nil
}

type versionKey struct {
	subject string
	version int
}

// version returns a version of a subject, or the latest for -1. Numbered versions are kept for a
// minute, because all the events of a subject search the same ones.
func (c *Codec) version(ctx context.Context, subject string, n int) (sr.SubjectSchema, error) {
	fetch := func(ctx context.Context) (sr.SubjectSchema, error) {
		found, err := c.client.SchemaByVersion(ctx, subject, n)
		if err != nil {
			err = classify(err)
		}
		return found, err
	}
	if n < 0 {
		return fetch(ctx)
	}
	return c.numbered.get(ctx, versionKey{subject, n}, time.Minute, fetch)
}

const maxReferences = 1000

// references collects the schemas that another refers to, each after those that it needs.
type references struct {
	client  *sr.Client
	seen    map[sr.SchemaReference]bool
	sources []convert.Source
}

func (r *references) fetch(ctx context.Context, s sr.Schema) error {
	for _, ref := range s.References {
		if r.seen[ref] {
			continue
		}
		if r.seen[ref] = true; len(r.seen) > maxReferences {
			return fmt.Errorf("it has more than %d references", maxReferences)
		}
		// Old messages stay readable after their schemas are soft-deleted.
		found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject,
			ref.Version)
		if err != nil {
			return fmt.Errorf("reference %q: %w", ref.Name, classify(err))
		}
		if err := r.fetch(ctx, found.Schema); err != nil {
			return err
		}
		r.sources = append(r.sources, convert.Source{Name: ref.Name, Text: found.Schema.Schema})
	}
	return nil
}
