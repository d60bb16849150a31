package incoming

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/external"
	"github.com/outboxgen/outboxgen/runtime/cloudevents"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// typed returns the format of an event that is named after its topic and wire type.
func typed(topic, wireType, place string) Format {
	return Format{
		Event: topic + "." + wireType + "@1", Topic: topic, WireType: wireType,
		Type: []string{place}, External: true,
	}
}

func typeless(topic string) Format {
	return Format{Event: topic + ".any@1", Topic: topic, External: true}
}

// result describes what becomes of a message.
func result(formats []Format, m *outbox.Message, err error) string {
	r := New(nil, formats, nil)
	if m, err = r.Identify(m, err); errors.Is(err, cloudevents.ErrForeign) {
		m, err = r.Unmatched(m)
	}
	switch {
	case err != nil:
		return "parked: " + err.Error()
	case external.IsUndeclared(m.Type):
		return "ignored " + external.WireType(m.Type)
	}
	return fmt.Sprintf("%s %q %s", m.Type, m.Key, m.Payload)
}

func expect(t *testing.T, formats []Format, topic string, h headers, body, want string) {
	t.Helper()
	m, err := arrived(topic, h, body)
	if got := result(formats, m, err); !strings.Contains(got, want) {
		t.Errorf("%q on %q: got %s, want %s", body, topic, got, want)
	}
}

func TestTopicIsNeverGuessed(t *testing.T) {
	const unknown = "names none of the consumer's topics"
	paid, refunded := typeless("paid"), typeless("refunded")
	users, teams := typed("users", "new", "body.t"), typed("teams", "new", "body.t")
	expect(t, []Format{paid, refunded}, "refunded", nil, `{}`, "refunded.any")
	expect(t, []Format{paid, refunded}, "", nil, `{}`, unknown)
	expect(t, []Format{paid}, "", nil, `{}`, "paid.any")
	expect(t, []Format{paid}, "dc1.paid", nil, `{}`, "paid.any")
	expect(t, []Format{paid, refunded}, "dc1.paid", nil, `{}`, unknown)
	expect(t, []Format{users, paid}, "dc1.paid", nil, `{}`, unknown)
	expect(t, []Format{users, teams}, "teams", nil, `{"t":"new"}`, "teams.new")
	expect(t, []Format{users, teams}, "", nil, `{"t":"new"}`, unknown)
	expect(t, []Format{users, paid}, "", nil, `{"t":"new"}`, "users.new")
	expect(t, []Format{users, paid}, "", nil, `{"t":"gone"}`, unknown)
	expect(t, []Format{users, paid}, "", nil, `{}`, "paid.any")

	r := New([]string{"orders"}, []Format{paid}, nil)
	r.FormerTopics = []string{"payments"}
	if m, err := r.Identify(arrived("payments", nil, `{}`)); err != nil || m.Type != "paid.any" {
		t.Errorf("on a former topic: got %v, %v", m, err)
	}
}

func TestReplayUsesTheSubscribersFormerTopics(t *testing.T) {
	r := New([]string{"orders"}, []Format{typeless("paid")}, nil)
	m, _ := r.Identify(arrived("payments", nil, `{}`))
	m, err := r.Unmatched(m)
	if !errors.Is(err, external.ErrUnreadable) {
		t.Fatalf("got %v, %v, want a parked message", m, err)
	}
	ctx := WithSubscriber(t.Context(), &Reader{FormerTopics: []string{"payments"}})
	if m, err = r.Reread(ctx, parked(t, m)); err != nil || m.Type != "paid.any" {
		t.Errorf("got %v, %v", m, err)
	}
}

func TestReplayDoesNotMoveAnEventToTheOnlyTopic(t *testing.T) {
	r := New(nil, []Format{typeless("refunded")}, nil)
	m, _ := r.Identify(arrived("refunded", nil, `{}`))
	got, err := New(nil, []Format{typeless("paid")}, nil).Reread(t.Context(), parked(t, m))
	if !errors.Is(err, external.ErrUnreadable) {
		t.Errorf("got %v, %v, want a parked message", got, err)
	}
}

func TestTypeThatNearlyMatchesIsNotIgnored(t *testing.T) {
	formats := []Format{typed("orders", "Placed", "header.eventType")}
	for value, want := range map[string]string{
		`"Placed"`: "orders.Placed", `"Paid"`: "ignored Paid",
		"placed": "differs from Placed", `'Placed'`: "differs from Placed",
	} {
		expect(t, formats, "orders", headers{"eventType": value}, `{}`, want)
	}
}

func TestFirstHandledTypeOfAListCounts(t *testing.T) {
	formats := []Format{typed("o", "Base", "body.t"), typed("o", "Rush", "body.t")}
	for list, want := range map[string]string{
		`["Rush","Base"]`: "o.Rush", `["Bulk","Base"]`: "o.Base", `["Bulk"]`: "ignored Bulk",
		`[]`: "parked", `[{}]`: "parked",
	} {
		expect(t, formats, "o", nil, `{"t":`+list+`}`, want)
	}
}

func TestJSONIsReadFromAStringOrAFrame(t *testing.T) {
	f := typeless("orders")
	f.Key = []string{"body.ref"}
	const want, frame = `orders.any "a" {"ref":"a"}`, "\x00\x00\x00\x00\x07"
	expect(t, []Format{f}, "orders", nil, `"{\"ref\":\"a\"}"`, want)
	expect(t, []Format{f}, "orders", nil, frame+`{"ref":"a"}`, want)
	expect(t, []Format{f}, "orders", nil, frame+"\x02a", "body is not JSON")
	f.Payload, f.Key = "body.payload", []string{"body.payload.ref"}
	expect(t, []Format{f}, "orders", nil, `{"schema":{},"payload":"{\"ref\":\"a\"}"}`, want)
}

func TestOptionalKeyMayBeAbsentButNotInvalid(t *testing.T) {
	f := typeless("charges")
	f.Key = []string{"body.customer"}
	expect(t, []Format{f}, "charges", nil, `{"customer":null}`, "body.customer is missing")
	f.OptionalKey = true
	expect(t, []Format{f}, "charges", nil, `{"customer":null}`, `charges.any ""`)
	expect(t, []Format{f}, "charges", nil, `{"customer":"c"}`, `charges.any "c"`)
	expect(t, []Format{f}, "charges", nil, `{"customer":{}}`, "not a string or a number")
}

func TestTombstoneIsIgnoredUnlessDeclared(t *testing.T) {
	deleted := typed("rows", "deleted", external.Tombstone)
	keyed := deleted
	keyed.Key = []string{"body.id"}
	for _, c := range []struct {
		formats   []Format
		key, want string
	}{
		{[]Format{typed("rows", "d", "body.op")}, "1", "ignored (tombstone)"},
		{[]Format{typeless("rows")}, "1", "ignored (tombstone)"},
		{[]Format{typeless("rows"), deleted}, "1", `rows.deleted "1" {}`},
		{[]Format{keyed}, `{"id":1}`, `rows.deleted "1" {"id":1}`},
	} {
		m, err := arrived("rows", nil, "")
		m.Key, m.Attributes[external.Tombstone] = c.key, "true"
		if got := result(c.formats, m, err); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	expect(t, []Format{deleted, typeless("rows")}, "rows", nil, `{}`, "rows.any")
}

func TestReplayKeepsTheChangesOfAWrapper(t *testing.T) {
	r := New(nil, []Format{typeless("orders")}, nil)
	m, _ := r.Identify(arrived("orders", nil, `{"sealed":"x"}`))
	m.Payload = []byte(`{"ref":"a"}`)
	got, err := r.Reread(t.Context(), parked(t, m))
	if err != nil || string(got.Payload) != `{"ref":"a"}` {
		t.Errorf("got %v, %v", got, err)
	}
}

// Inboxes store these ids.
func TestEarlierIDsRemainAsFormerIDs(t *testing.T) {
	const id = "0b7e7a52-3c1d-4c57-9d53-0d2f6a1c9e01"
	f := typeless("orders")
	for _, f.ID = range [][]string{nil, {"header.id"}} {
		r := New(nil, []Format{f}, nil)
		m, err := r.Identify(arrived("orders", headers{"id": id, "ce_id": id}, `{}`))
		if err != nil || m.ID.String() == id || m.FormerID.String() != id ||
			!OriginalOf(m).SharedID {
			t.Errorf("%v: got %v with the former id %s, %v", f.ID, m, m.FormerID, err)
		}
		if HasBrokerID(m) != (f.ID == nil) {
			t.Errorf("%v: HasBrokerID is %v", f.ID, HasBrokerID(m))
		}
	}
}
