package erase

import (
	"bytes"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/received"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

const id = "0198c1de-aaaa-7bbb-8ccc-00000000000f"

var types = []erasestore.Type{
	{Name: "uuid@1", Subject: []string{"who", "id"}, Kind: "uuid", Personal: true},
	{Name: "integer@1", Subject: []string{"id"}, Kind: "int64", Personal: true},
	{Name: "unsigned@1", Subject: []string{"id"}, Kind: "uint64", Personal: true},
	{Name: "string@1", Subject: []string{"id"}, Kind: "string", Personal: true},
	{Name: "without@1", Personal: true},
	{Name: "public@1"},
	{Name: "several@1", Subject: []string{"id"}, Kind: "uuid", Personal: true,
		OtherSubjects: []erasestore.Subject{{Path: []string{"guests", "id"}, Kind: "int64"}}},
}

func ownerOf(t *testing.T, text string, r candidate) owner {
	t.Helper()
	s, err := newSubject(text, types)
	if err != nil {
		t.Fatal(err)
	}
	typ, _ := s.typeOf(&r)
	return s.ownerOf(&r, &typ)
}

func TestLowerChangesOnlyCapitalsAtEveryPosition(t *testing.T) {
	for value := range 256 {
		for _, neighbour := range []byte{0, '@', 0x7f, 0xff} {
			for at := range 11 {
				text := bytes.Repeat([]byte{neighbour}, 11)
				text[at] = byte(value)
				want := bytes.Clone(text)
				if 'A' <= value && value <= 'Z' {
					want[at] += 'a' - 'A'
				}
				if got := lower(text); !bytes.Equal(got, want) {
					t.Fatalf("lower(%q) = %q, want %q", text, got, want)
				}
			}
		}
	}
}

func TestSubjectsCompareByType(t *testing.T) {
	for _, c := range []struct {
		subject, name, payload string
		want                   owner
	}{
		{id, "uuid", `{"who":{"id":"0198C1DE-AAAA-7BBB-8CCC-00000000000F"}}`, person},
		{id, "uuid", `{"who":{"id":"\u0030` + id[1:] + `"}}`, person},
		{id, "uuid", `{"who":{"id":"1` + id[1:] + `"},"friend":"` + id + `"}`, someoneElse},
		{id, "uuid", `{"who":null,"friend":"` + id + `"}`, mentioned},
		{id, "without", `{"id":"` + id + `"}`, mentioned},
		{id, "removed", `{"id":"` + id + `"}`, mentioned},
		{id, "public", `{"id":"` + id + `"}`, someoneElse},
		{"007", "integer", `{"id":7}`, person},
		{"70", "integer", `{"id":7e1}`, person},
		{"7", "integer", `{"id":"7"}`, person},
		{"7", "integer", `{"id":17,"quantity":7}`, someoneElse},
		{"9007199254740993", "integer", `{"id":9007199254740992}`, someoneElse},
		{"18446744073709551615", "unsigned", `{"id":18446744073709551615}`, person},
		{"18446744073709551615", "integer", `{"id":-1}`, someoneElse},
		{"7", "unsigned", `{"id":7}`, person},
		{"0", "integer", `{"id":null}`, unknown},
		{"7", "without", `{"id":17}`, unknown},
		{"007", "string", `{"id":"7"}`, someoneElse},
		{"a<b", "string", `{"id":"a\u003cb"}`, person},
		{"7", "several", `{"guests":[{"id":6},{},{"id":7}]}`, person},
		{"7", "several", `{"guests":[{"id":6,"age":7}]}`, someoneElse},
		{"Ab", "string", `{"id":"ab"}`, someoneElse},
	} {
		r := candidate{Type: c.name, Version: 1, Payload: []byte(c.payload)}
		if got := ownerOf(t, c.subject, r); got != c.want {
			t.Errorf("subject %s in %s %s: got %d, want %d", c.subject, c.name, c.payload, got,
				c.want)
		}
	}
}

func TestIDIsFoundInAMessagesKeyHeadersAndOriginal(t *testing.T) {
	for place, set := range map[string]func(*outbox.Message){
		"key":    func(m *outbox.Message) { m.Key = id },
		"header": func(m *outbox.Message) { m.Headers = map[string]string{"user": id} },
		"body":   (&received.Stored{Body: []byte("\x00H" + id)}).Restore,
		"attribute": (&received.Stored{
			Attributes: [][2][]byte{{[]byte("user"), []byte(id)}},
		}).Restore,
	} {
		d := inboxstore.DeadMessage{Type: "uuid", Version: 1}
		set(&d.Message)
		if got := ownerOf(t, id, candidateOf(&d)); got != mentioned {
			t.Errorf("%s: got %d, want %d", place, got, mentioned)
		}
	}
}

func TestEmptySubjectIsRefused(t *testing.T) {
	for _, text := range []string{"", " \t", "a\x00"} {
		if _, err := newSubject(text, types); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestMentionsAreFoundInAnySpellingButNotInOtherNumbers(t *testing.T) {
	for _, c := range []struct {
		subject, payload string
		want             bool
	}{
		{id, `"0198C1DEAAAA7BBB8CCC00000000000F"`, true},
		{"c1", `"for\nc1"`, true},
		{"c1", `"\u00631"`, true},
		{"c1", `"c12"`, false},
		{"auth|1", `"/users/auth%7C1"`, true},
		{"12", `"/users/12"`, true},
		{"12", `["2026-12-01T12:00:00Z",12.5,112]`, false},
	} {
		s, _ := newSubject(c.subject, types)
		r := candidate{Payload: []byte(c.payload)}
		s.ownerOf(&r, new(erasestore.Type))
		if got := s.isMentionedIn(&r); got != c.want {
			t.Errorf("%s in %s: got %v, want %v", c.subject, c.payload, got, c.want)
		}
	}
}

func TestUndeclaredMembersOfAnEnvelopeAreFound(t *testing.T) {
	f := inbox.Format{Type: []string{"body.type"}, Payload: "body.data.object"}
	for body, want := range map[string]bool{
		`{"type":"a","data":{"object":{"n":1}}}`:                false,
		`{"type":"a","data":{"object":{"n":1},"previous":"x"}}`: true,
	} {
		d := inboxstore.DeadMessage{Payload: []byte(`{"n":1}`)}
		(&received.Stored{Body: []byte(body)}).Restore(&d.Message)
		r := candidateOf(&d)
		if got := envelopeHasUndeclared(&r, f); got != want {
			t.Errorf("%s: got %v, want %v", body, got, want)
		}
	}
}
