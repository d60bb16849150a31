package outboxregistry

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
)

// lookUp returns the version of a subject that has an event's recorded schema. The oldest such
// version that fits is used, so that registering another version changes nothing.
func (c *Codec) lookUp(ctx context.Context, s outbox.Schema, p *shape.Payload) (*writer, error) {
	versions, err := c.versions(ctx, s.Subject)
	if err != nil {
		return nil, err
	}
	var misfit *writer
	failure := fmt.Errorf("schema.definition is %w", errNotRegistered)
	reason := failure
	for _, version := range slices.Backward(versions) {
		w, err := c.compare(ctx, s, version, p)
		if isOutage(err) {
			return nil, err
		}
		if err != nil || w.record == nil {
			continue
		}
		record, err := parseRecorded(ctx, s, p, w.schema.references)
		switch {
		case err != nil:
			reason = fmt.Errorf("%w, or is invalid: %v", failure, err)
		case !convert.Same(record, w.record):
			reason = failure
		case w.fits():
			return w, nil
		default:
			misfit = w
		}
	}
	if misfit != nil {
		return misfit, nil
	}
	return nil, reason
}

// parseRecorded returns an event's record in its recorded schema. The registry's references are
// used only if the catalogue does not record all that the schema needs.
func parseRecorded(
	ctx context.Context, s outbox.Schema, p *shape.Payload, registered []convert.Source,
) (*convert.Record, error) {
	kind, recorded := formats[s.Codec].kind, referencesOf(p)
	schema, err := parseText(ctx, kind, p.Definition, recorded)
	if err != nil && registered != nil {
		if kind == sr.TypeProtobuf { // the first file with a name is used
			registered = slices.Concat(recorded, registered)
		}
		schema, err = parseText(ctx, kind, p.Definition, registered)
	}
	if err != nil {
		return nil, err
	}
	return schema.Record(s.Record)
}

func referencesOf(p *shape.Payload) (all []convert.Source) {
	for _, source := range p.References {
		all = append(all, convert.Source(source))
	}
	return all
}

// recorded returns the record that an event was written for, or nil if the catalogue has none.
// isGuess reports that the writer's references had to stand in for the record's own.
func (c *Codec) recorded(
	ctx context.Context, e event, written *registered,
) (_ *convert.Record, isGuess bool, _ error) {
	if e.payload.Definition == "" {
		return nil, false, nil
	}
	if record, err := parseRecorded(ctx, e.Schema, e.payload, nil); err == nil {
		return record, false, nil
	}
	// The definition needs more references. Those of its own version are best, but a consumer may
	// not know the subject.
	w, err := c.lookUp(ctx, e.Schema, e.payload)
	switch {
	case err == nil:
		written = w.schema
	case isOutage(err):
		return nil, false, err
	default:
		isGuess = true
	}
	record, err := parseRecorded(ctx, e.Schema, e.payload, written.references)
	if err != nil {
		return nil, false, fmt.Errorf("the schema.definition of %s: %w", e.EventType, err)
	}
	return record, isGuess, nil
}
