package erase

import (
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
)

func TestPersonalNumbersAndTextsAreSearchedInReasons(t *testing.T) {
	var r candidate
	r.Payload = []byte(`{"order": 12345678, "phone": 447700900111, "mail": "ann@shop.example"}`)
	got := new(eraser).addValues(nil, &r, &erasestore.Type{Public: []string{"order"}})
	if slices.Sort(got); !slices.Equal(got, []string{"447700900111", "ann@shop.example"}) {
		t.Errorf("got %q, want the phone number and the address", got)
	}
}

func TestReasonsAreMaskedInAnyCase(t *testing.T) {
	got := maskWords("Ⱥ: ZOË GROSS, Zoë Groß!", []string{"Zoë Groß"}, false)
	if want := "Ⱥ: [personal data], [personal data]!"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
