package outboxregistry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/shape"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
)

const (
	maxVersions = 20               // of a subject, to try for an event
	heldRetry   = 30 * time.Second // while no version fits
)

var errUnknownEvent = fmt.Errorf("%w that has the event's recorded schema", relayed.ErrNeedsRelease)

// held marks the error of an event that waits for a schema or a release.
func held(err error) error { return outbox.RetryAfter(outbox.Held(err), heldRetry) }

// writerKey identifies the writer of an event.
type writerKey struct {
	outbox.Schema
	name    string
	version int
}

// writer is a version of a subject, compared with an event.
type writer struct {
	id, version int
	schema      *registered
	record      *convert.Record
	packing     *convert.Packing     // nil if the record packs nothing
	differences []convert.Difference // problems first
	// keepsNulls is set if the event has a definition, so only another release adds a null member.
	keepsNulls bool
	// skipped is the latest version, if it does not fit.
	skipped *writer
}

func (w *writer) fits() bool { return len(w.differences) == 0 || !w.differences[0].Problem }

func (w *writer) encode(payload []byte) ([]byte, error) {
	if w.packing != nil {
		payload = w.packing.Pack(payload)
	}
	header := binary.BigEndian.AppendUint32(make([]byte, 1, headerSize+len(payload)), uint32(w.id))
	encode := w.record.Append
	if w.keepsNulls {
		encode = w.record.AppendAll
	}
	body, err := encode(header, payload)
	if convert.LacksMember(err) {
		err = fmt.Errorf("%w; register one that has it", err)
	}
	if err != nil {
		return nil, outbox.Permanent(fmt.Errorf("schema %d: %w", w.id, err))
	}
	return body, nil
}

func (c *Codec) writer(ctx context.Context, key writerKey, maxAge time.Duration) (*writer, error) {
	return c.writers.get(ctx, key, maxAge, func(ctx context.Context) (*writer, error) {
		if err := c.env.Err(); err != nil {
			return nil, outbox.Unreachable(err)
		}
		if c.client == nil {
			return nil, held(errors.New("it needs a registry, but the codec has no client"))
		}
		w, err := c.choose(ctx, key.Schema, c.ownPayload(key))
		if err == nil && !w.fits() {
			err = fmt.Errorf("version %d: %s", w.version, w.differences[0])
		}
		if err == nil {
			return w, nil
		}
		if err = fmt.Errorf("subject %s: %w", key.Subject, err); isOutage(err) {
			return nil, err
		}
		return nil, held(err)
	})
}

// ownPayload describes an event that the service writes, or returns nil for an unknown event.
func (c *Codec) ownPayload(key writerKey) *shape.Payload {
	for _, e := range c.events {
		if e.Name == key.name && e.Version == key.version && !e.payload.Received {
			return e.payload
		}
	}
	return nil
}

// encodeWithOther encodes a payload that the usual writer refused, or returns the refusal.
//
// A member that the usual version lacks shows that another release enqueued the event, so the event
// is written with a version that has the member. For other refusals, such as of too many digits,
// only an event without a recorded schema may use another version.
func (c *Codec) encodeWithOther(
	ctx context.Context, key writerKey, usual *writer, payload []byte, refusal error,
) ([]byte, error) {
	p := c.ownPayload(key)
	if p == nil && key.Recorded {
		return nil, held(errUnknownEvent)
	}
	all, err := c.history(ctx, key)
	if isOutage(err) {
		return nil, err
	}
	if convert.LacksMember(refusal) {
		lenient := *usual // Omitting a null is better than a dead letter.
		lenient.keepsNulls = false
		for _, w := range append(nearestFirst(all, usual.version), &lenient) {
			if body, err := w.encode(payload); err == nil {
				return body, nil
			}
		}
	}
	for i, w := range all {
		switch body, err := w.encode(payload); {
		case p != nil && p.Definition != "":
			// This release cannot always pack a union that it does not know.
			mayFit := err == nil || w.packing != nil && convert.LacksMember(refusal)
			if mayFit && w.version > usual.version {
				err = fmt.Errorf("%w whose schema.definition is version %d of %s",
					relayed.ErrNeedsRelease, w.version, key.Subject)
				return nil, held(err)
			}
		case err != nil:
		case i == 0 || p != nil && w.fits():
			return body, nil
		}
	}
	return nil, refusal
}

// nearestFirst sorts a copy of the writers by their distance from a version. The releases that
// share an outbox are most likely to have neighbouring versions.
func nearestFirst(all []*writer, version int) []*writer {
	distance := func(w *writer) int { return max(w.version-version, version-w.version) }
	return slices.SortedStableFunc(slices.Values(all),
		func(a, b *writer) int { return distance(a) - distance(b) })
}

// history returns the recent versions of a subject that have an event's record, newest first.
func (c *Codec) history(ctx context.Context, key writerKey) ([]*writer, error) {
	return c.histories.get(ctx, key, time.Second, func(ctx context.Context) ([]*writer, error) {
		versions, err := c.versions(ctx, key.Subject)
		var all []*writer
		for _, version := range versions[:min(len(versions), maxVersions)] {
			w, err := c.compare(ctx, key.Schema, version, c.ownPayload(key))
			if isOutage(err) {
				return nil, err
			}
			if err == nil && w.record != nil {
				all = append(all, w)
			}
		}
		return all, err
	})
}

func isOutage(err error) bool { return errors.Is(err, outbox.ErrUnreachable) }

// choose returns the version that an event of the service records. Without a recorded schema, it
// returns the newest version that fits, or else the latest.
func (c *Codec) choose(ctx context.Context, s outbox.Schema, p *shape.Payload) (*writer, error) {
	if p != nil && p.Definition != "" && !p.Received {
		return c.lookUp(ctx, s, p)
	}
	latest, err := c.compare(ctx, s, -1, p)
	if err == nil && p == nil && s.Recorded && latest.version > 1 {
		return nil, errUnknownEvent // only the event's catalogue says which version is right
	}
	if err != nil || latest.fits() || p == nil || p.Received {
		return latest, err
	}
	versions, err := c.versions(ctx, s.Subject)
	if err != nil {
		return nil, err
	}
	versions = slices.DeleteFunc(versions, func(v int) bool { return v >= latest.version })
	for _, version := range versions[:min(len(versions), maxVersions-1)] {
		if w, err := c.compare(ctx, s, version, p); isOutage(err) {
			return nil, err
		} else if err == nil && w.fits() {
			w.skipped = latest
			return w, nil
		}
	}
	return latest, nil
}

// compare fetches a version, or the latest for -1. An unusable schema is a difference.
func (c *Codec) compare(
	ctx context.Context, s outbox.Schema, version int, p *shape.Payload,
) (*writer, error) {
	found, err := c.version(ctx, s.Subject, version)
	if err != nil {
		return nil, err
	}
	w := &writer{id: found.ID, version: found.Version}
	w.schema, err = c.schemas.get(ctx, schemaID{number: w.id}, forever,
		func(ctx context.Context) (*registered, error) { return c.parse(ctx, found.Schema) })
	if format, known := formats[s.Codec]; !known || format.kind != found.Type {
		err = fmt.Errorf("its type is %s, but the codec is %s", found.Type, s.Codec)
	}
	if err == nil {
		w.record, err = w.schema.Record(s.Record)
	}
	switch {
	case isOutage(err):
		return nil, err
	case err != nil:
		w.differences = []convert.Difference{
			{Problem: true, Message: "cannot use the schema: " + err.Error()},
		}
	case p != nil:
		w.keepsNulls = p.Definition != ""
		w.differences, w.packing = convert.Compare(p, w.record), convert.PackingOf(p, w.record)
	}
	return w, nil
}
