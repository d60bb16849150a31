package incoming

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

type headers = map[string]string

func arrived(topic string, h headers, body string) (*outbox.Message, error) {
	return cloudevents.Binding{Prefix: "ce_", ContentType: "content-type"}.DecodeRecord(
		cloudevents.Record{Topic: topic, Headers: maps.All(h), Body: []byte(body), Position: "0/1"})
}

// parked returns m as a replay finds it.
func parked(t *testing.T, m *outbox.Message) *outbox.Message {
	var stored *received.Stored
	data, _ := json.Marshal(StoredOriginal(m))
	if err := json.Unmarshal(data, &stored); err != nil {
		t.Fatal(err)
	}
	row := *m
	row.Attributes, row.FormerID, row.Received = nil, outbox.ID{}, nil
	stored.Restore(&row)
	return &row
}

func TestReplayDecodesTheOriginalBytesAgain(t *testing.T) {
	own := headers{"ce_specversion": "1.0", "ce_id": "1", "ce_type": "order.placed@1"}
	for _, h := range []headers{own, nil} {
		var failure error
		r := New(nil, []Format{{Event: "order.placed@1", Topic: "orders", External: true}}, nil)
		r.Decoders = map[string]Decoder{
			"orders": func(_ context.Context, m *outbox.Message) ([]byte, error) {
				return fmt.Appendf(nil, `{"hex":"%x"}`, m.Payload), failure
			},
		}
		ctx := WithSubscriber(t.Context(), &r)
		m, err := arrived("orders", h, "\x00\xff")

		failure = errors.New("no answer")
		if _, err := r.Decode(ctx, m); !errors.Is(err, ErrUnavailable) {
			t.Fatalf("in an outage: got %v", err)
		}
		failure = outbox.Permanent(errors.New("no such schema"))
		m, _ = r.Decode(ctx, m)
		m, err = r.Identify(r.Identify(m, err))
		if !errors.Is(err, external.ErrUnreadable) || string(m.Payload) != "\x00\xff" ||
			!strings.Contains(err.Error(), "no such schema") {
			t.Fatalf("after a permanent error: got %q, %v", m.Payload, err)
		}

		dead := parked(t, m)
		if _, err := r.Reread(t.Context(), dead); !errors.Is(err, external.ErrUnreadable) {
			t.Errorf("a replay without the decoder: got %v", err)
		}
		failure = errors.New("no answer")
		if _, err := r.Reread(ctx, dead); !errors.Is(err, ErrUnavailable) {
			t.Errorf("a replay in an outage: got %v", err)
		}
		failure = nil
		got, err := r.Reread(ctx, dead)
		if err != nil || got.ID != m.ID || string(got.Payload) != `{"hex":"00ff"}` {
			t.Fatalf("a replay: got %v, %v", got, err)
		}
		// A process without the decoder can still replay an event whose handler failed.
		again, err := r.Reread(t.Context(), parked(t, got))
		if err != nil || string(again.Payload) != string(got.Payload) {
			t.Errorf("a replay of the decoded event: got %v, %v", again, err)
		}
	}
}

func TestTombstoneGetsItsFramedKeyAsPayload(t *testing.T) {
	const key = "\x00\x00\x00\x00\x01\x0e"
	r := New(nil, []Format{{Event: "row.removed@1", Topic: "rows", External: true,
		Type: []string{external.Tombstone}}}, nil)
	for want, failure := range map[string]error{`{"id":7}`: nil, `{}`: outbox.ErrPermanent} {
		r.Decoders = map[string]Decoder{
			"rows": func(_ context.Context, m *outbox.Message) ([]byte, error) {
				return fmt.Appendf(nil, `{"id":%d}`, m.Payload[5]/2), failure
			},
		}
		m, foreign := arrived("rows", nil, "")
		m.Key, m.Attributes[external.Tombstone] = key, "true"
		m, err := r.Decode(t.Context(), m)
		if err == nil {
			m, err = r.Identify(m, foreign)
		}
		if err != nil || string(m.Payload) != want || m.Key != key {
			t.Errorf("got %s with key %q and error %v, want %s", m.Payload, m.Key, err, want)
		}
	}
}

func TestWaitingMessageIsDecodedAgainUnderItsIDAndKey(t *testing.T) {
	release := func(value string, f Format) (*Reader, context.Context) {
		f.Topic, f.WireType, f.External = cmp.Or(f.Topic, "orders"), "Placed", true
		r := New([]string{"orders"}, []Format{f}, nil)
		r.Decoders = map[string]Decoder{
			"orders": func(_ context.Context, m *outbox.Message) ([]byte, error) {
				return fmt.Appendf(nil, `{"id":%q,"body":%q}`, value, m.Payload), nil
			},
		}
		return &r, WithSubscriber(t.Context(), &r)
	}
	kind, id, gone := []string{"header.kind"}, []string{"body.id"}, []string{"header.gone"}
	old, ctx := release("old", Format{Event: "order.placed@1", Type: kind, ID: id, Key: id})
	m, foreign := arrived("orders", headers{"kind": "Placed"}, "x")
	m, _ = old.Decode(ctx, m)
	m, err := old.Identify(m, foreign)
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range []Format{
		{Event: "order.placed@1", Type: kind, ID: id, Key: id},
		{Event: "order.placed@2", Type: kind, ID: id, Key: id},
		{Event: "order.placed@1", Type: kind, ID: gone, Key: gone},
		{Event: "order.placed@1", Type: gone, ID: id, Key: id},
		{Event: "order.placed@1", Topic: "other", Type: kind, ID: id, Key: id},
	} {
		next, ctx := release("new", f)
		got, err := next.Refresh(ctx, parked(t, m))
		if err != nil || got.ID != m.ID || got.Key != "old" || got.TypeName() != f.Event ||
			string(got.Payload) != `{"id":"new","body":"x"}` {
			t.Errorf("%+v: got %s with key %s and payload %s, and %v", f, got.TypeName(), got.Key,
				got.Payload, err)
		}
	}
}

func TestWaitingMessageOfAnEventThatHasLeftItsCodecStaysReadable(t *testing.T) {
	var failure error
	r := New[Format](nil, nil, nil)
	decode := func(context.Context, *outbox.Message) ([]byte, error) {
		return []byte("{}"), failure
	}
	r.Decoders = map[string]Decoder{"orders": decode}
	ctx := WithSubscriber(t.Context(), &r)
	m, _ := r.Identify(r.Decode(ctx, &outbox.Message{Type: "order.placed", Topic: "orders"}))

	failure = outbox.ErrPermanent
	for topic, want := range map[string]error{"orders": external.ErrUnreadable, "json": nil} {
		r.types = []outbox.PayloadType{{Name: m.Type, Topic: topic}}
		if got, err := r.Refresh(ctx, parked(t, m)); !errors.Is(err, want) || got.ID != m.ID {
			t.Errorf("on the topic %s: got %v, want %v", topic, err, want)
		}
	}
}

func TestWaitingJSONMessageKeepsItsPayloadWhenItsPlaceChanges(t *testing.T) {
	wrapped := typeless("rooms")
	wrapped.Payload = "body.data"
	old := New(nil, []Format{wrapped}, nil)
	m, err := old.Identify(arrived("rooms", nil, `{"data":{"n":50}}`))
	if err != nil {
		t.Fatal(err)
	}

	got, err := New(nil, []Format{typeless("rooms")}, nil).Refresh(t.Context(), parked(t, m))
	if want := `{"n":50}`; err != nil || string(got.Payload) != want {
		t.Errorf("got %s, %v; want %s", got.Payload, err, want)
	}
}
