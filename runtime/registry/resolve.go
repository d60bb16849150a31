package outboxregistry

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/registry/internal/convert"
)

// resolution builds the reader of a writer's schema.
type resolution struct {
	*reader
	codec   *Codec
	key     readerKey
	written *registered
	records []*convert.Record // of the writer's schema
	events  []expected
}

// expected is an event that a message can be.
type expected struct {
	event
	recorded *convert.Record // nil without a recorded schema
	record   string          // "" if the event can have any record
}

// resolve returns a reader that decodes a writer's messages to the JSON that their events declare.
func (c *Codec) resolve(ctx context.Context, key readerKey, written *registered) (*reader, error) {
	r := resolution{
		codec: c, key: key, written: written, records: convert.Records(written.Schema),
		reader: &reader{
			Schema: written.Schema, aliases: map[string]string{},
			formerNames: map[string][]string{}, packings: map[string][]*convert.Packing{},
		},
	}
	for i, e := range c.events {
		if !key.covers(i, e) {
			continue
		}
		recorded, isGuess, err := c.recorded(ctx, e, written)
		if err != nil {
			return nil, err
		}
		if isGuess {
			r.markProvisional()
		}
		record := e.Schema.Record
		if recorded != nil {
			record = recorded.Name
		}
		r.events = append(r.events, expected{e, recorded, record})
	}
	for _, e := range r.events {
		names, err := r.recordsOf(ctx, e)
		for _, name := range names {
			err = cmp.Or(err, r.adapt(ctx, e, name))
		}
		if err != nil {
			return nil, err
		}
	}
	return r.reader, nil
}

// recordsOf returns the writer's names for an event's record, and notes those that differ.
func (r *resolution) recordsOf(ctx context.Context, e expected) (names []string, _ error) {
	_, err := r.written.Record(e.record)
	isGone := err != nil
	if !isGone {
		names = append(names, e.record)
	}
	// If something other than the record identifies the event, the record's name does not matter.
	isIdentified := r.key.event >= 0 || len(r.events) == 1 && e.Schema.Record == ""
	for _, record := range r.records {
		isDeclared := func(other expected) bool { return other.record == record.Name }
		switch {
		case e.record == "", slices.ContainsFunc(r.events, isDeclared):
			continue
		case record.IsAlias(e.record, e.recorded):
			r.aliases[record.Name] = e.record
		case !isGone:
			continue
		case !isIdentified:
			replaces, err := r.replaces(ctx, record, e)
			if err != nil {
				return nil, err
			}
			if !replaces {
				continue
			}
			if record.IsMoved(e.recorded) {
				r.aliases[record.Name] = e.record
			} else {
				r.formerNames[record.Name] = append(r.formerNames[record.Name], e.record)
			}
		}
		names = append(names, record.Name)
	}
	return names, nil
}

// replaces reports whether a writer's record appears to have taken the place of an event's record:
// both are in the event's subject, never in the same version, and they have similar fields.
func (r *resolution) replaces(
	ctx context.Context, record *convert.Record, e expected,
) (bool, error) {
	versions, err := r.versions(ctx, e)
	isInSubject, resembles := false, e.recorded != nil && record.Resembles(e.recorded)
	for _, v := range versions {
		former, _ := v.schema.Record(e.record)
		current, _ := v.schema.Record(record.Name)
		if former != nil && current != nil {
			return false, nil
		}
		isInSubject = isInSubject || current != nil
		resembles = resembles || former != nil && record.Resembles(former)
	}
	return isInSubject && resembles, err
}

// versions returns the recent versions of an event's subject. The only error is an outage, which
// includes a refusal, because a renamed field or record would be missed without the versions. If
// they do not include the writer's, as when a node of the registry lags, the reader becomes
// provisional.
func (r *resolution) versions(ctx context.Context, e expected) ([]*writer, error) {
	if r.key.isKey { // the subject describes values
		return nil, nil
	}
	subject := outbox.Schema{Codec: e.Schema.Codec, Subject: e.Schema.Subject}
	all, err := r.codec.history(ctx, writerKey{Schema: subject})
	if isOutage(err) {
		return nil, fmt.Errorf("read the versions of the subject %s: %w", e.Schema.Subject, err)
	}
	if !slices.ContainsFunc(all, func(v *writer) bool { return v.id == r.key.id.number }) {
		r.markProvisional()
	}
	return all, nil
}

// adapt makes the record with a name, or every record for "", decode to the JSON of an event.
func (r *resolution) adapt(ctx context.Context, e expected, name string) error {
	var doubtful []string
	r.Schema, doubtful = convert.Adapt(r.Schema, e.recorded, name, e.payload)
	for _, record := range r.records {
		if name != "" && name != record.Name {
			continue
		}
		if p := convert.PackingOf(e.payload, record); p != nil {
			r.packings[record.Name] = append(r.packings[record.Name], p)
		}
		if e.recorded == nil && slices.Contains(doubtful, record.Name) {
			if err := r.borrow(ctx, e, record); err != nil {
				return err
			}
		}
	}
	return nil
}

// borrow looks in the subject's other versions for the form that an event was declared with.
func (r *resolution) borrow(ctx context.Context, e expected, record *convert.Record) error {
	versions, err := r.versions(ctx, e)
	if err == nil && len(versions) == 0 && !r.key.isKey {
		return outbox.Unreachable(fmt.Errorf("schema %s differs from %s, and the subject %s has "+
			"no versions that could reveal a renamed field; correct schema.subject, or record "+
			"schema.definition", r.key.id, e.EventType, e.Schema.Subject))
	}
	for _, v := range versions {
		other, _ := v.schema.Record(record.Name)
		if other == nil && (e.record != "" || record.Resembles(v.record)) {
			other, _ = v.schema.Record(e.record)
		}
		if other != nil {
			r.Schema = convert.Borrow(r.Schema, other, record.Name, e.payload)
		}
	}
	return err
}
