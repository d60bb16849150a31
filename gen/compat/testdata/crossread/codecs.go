package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/payload"
	outboxregistry "github.com/outboxgen/outboxgen/runtime/registry"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

var (
	//go:embed codecs.json
	casesJSON []byte
	cases     [][][2]outbox.EventType // by mutant, codec and release
	casesErr  = json.Unmarshal(casesJSON, &cases)

	ctx               = context.Background()
	client, clientErr = sr.NewClient(sr.URLs(srfake.New().URL()))
)

// release is one side of a rolling deploy.
type release struct {
	*outboxregistry.Codec
	outbox.EventType
	event any
}

// deployWithCodecs checks that whatever either release enqueues is published by either relay, and
// read by either consumer, even after the other consumer has stored it.
func deployWithCodecs(events [2]any, mutant int) error {
	if err := cmp.Or(casesErr, clientErr); err != nil {
		return err
	}
	for _, types := range cases[mutant] {
		var releases [2]release
		for i, t := range types {
			codec := outboxregistry.New(client, []outbox.PayloadType{{EventType: t}})
			findings, err := codec.RegisterAll(ctx, true)
			if err != nil || len(findings) > 0 && findings[0].Severity == transport.Problem {
				return fmt.Errorf("register: %v, %v", findings, err)
			}
			releases[i] = release{codec, t, events[i]}
		}
		for writer, event := range events {
			for _, data := range enqueued(event) {
				for i, relay := range releases {
					// Without a registry, the new relay drops a removed field, and the old relay
					// leaves an event to the new one if it does not know a field's number.
					isPlain := relay.Schema.Framing == "none"
					mayDrop, mayHold := isPlain && i > writer, isPlain && i < writer
					err := relay.deliver(data, releases, mayDrop)
					if err != nil && !(mayHold && errors.Is(err, outbox.ErrHeld)) {
						return fmt.Errorf("%+v: the relay of %T with %s: %w", relay.Schema,
							relay.event, data, err)
					}
				}
			}
		}
	}
	return nil
}

// enqueued returns the distinct payloads that a release can write.
func enqueued(event any) (all [][]byte) {
	seen := map[string]bool{}
	for _, candidate := range candidates() {
		if data, err := rewrite(event, []byte(candidate)); err == nil && !seen[string(data)] {
			seen[string(data)] = true
			all = append(all, data)
		}
	}
	return all
}

// deliver checks that each consumer reads the value that it would read without a codec.
func (relay release) deliver(data []byte, consumers [2]release, mayDrop bool) (err error) {
	m := &outbox.Message{Type: relay.Name, Version: 1, Schema: relay.Schema, Payload: data}
	m.Payload, _, err = relay.Encode(ctx, m)
	if err != nil {
		return err
	}
	for i, c := range consumers {
		decoded, decodeErr := c.Decode(ctx, m)
		got, readErr := rewrite(c.event, decoded)
		want, _ := rewrite(c.event, data)
		if relay.Schema.Framing == "none" {
			want, _ = rewrite(c.event, withoutUnknownFields(data, relay.event, c.event))
		}
		if relay.Schema.Codec == "avro" && !sameJSON(got, want) {
			want, _ = rewrite(c.event, withDefaults(data, relay.event))
		}
		if mayDrop && !sameJSON(got, want) {
			kept, _ := rewrite(relay.event, data)
			want, _ = rewrite(c.event, kept)
		}
		if relay.Schema.Codec == "protobuf" && !bytes.Contains(want, []byte(`"a":`)) {
			got = bytes.Replace(got, []byte(`"a":[]`), nil, 1) // An absent list is read as empty.
			got = bytes.Replace(got, []byte(`{,`), []byte(`{`), 1)
		}
		if err := cmp.Or(decodeErr, readErr); err != nil || !sameJSON(got, want) {
			return fmt.Errorf("%T reads %s as %s (error %v)", c.event, decoded, got, err)
		}
		if err := c.handleStored(m, consumers[1-i], decoded); err != nil {
			return err
		}
	}
	return nil
}

// withoutUnknownFields removes the members that only the writer declares. A reader of plain
// Protobuf ignores their numbers, so they cannot become rest members.
func withoutUnknownFields(data []byte, writer, reader any) []byte {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(data, &members) // every payload is an object
	for _, name := range payload.Names(writer) {
		if !slices.Contains(payload.Names(reader), name) {
			delete(members, name)
		}
	}
	data, _ = json.Marshal(members)
	return data
}

// withDefaults adds the default, or else null, of each of the writer's fields that a payload lacks.
// Avro has no absent fields, so a reader that does not declare one gets it as a rest member.
func withDefaults(data []byte, writer any) []byte {
	var members, defaults map[string]json.RawMessage
	filled, _ := rewrite(writer, data) // The gate lets either release read the other's payloads.
	_, _ = json.Unmarshal(data, &members), json.Unmarshal(filled, &defaults)
	for _, name := range payload.Names(writer) {
		if members[name] == nil {
			members[name] = defaults[name]
		}
	}
	data, _ = json.Marshal(members)
	return data
}

func sameJSON(a, b []byte) bool {
	var values [2]any
	for i, data := range [][]byte{a, b} {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		if d.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
