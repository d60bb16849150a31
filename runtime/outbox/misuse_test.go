package outbox_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/outbox"
)

type invoiced struct {
	Version int32  `json:"version"`
	Key     string `json:"key"`
}

func (e invoiced) EventKey() string { return e.Key }

func (e invoiced) EventType() outbox.EventType {
	return outbox.EventType{Name: "invoiced", Version: int(e.Version), Topic: "t"}
}

func TestWithHeaderRefusesOnlyNamesThatNoBrokerDelivers(t *testing.T) {
	for _, name := range []string{"Content-Type", "CE_subject", "Nats-TTL", "ce-id"} {
		_, err := outbox.Encode(t.Context(), 1, []invoiced{{1, "a"}}, outbox.WithHeader(name, "x"))
		if errors.As(err, new(*outbox.EventError)) != (name == "ce-id") {
			t.Errorf("%s: got %v", name, err)
		}
		if got := outbox.AcceptHeaders(map[string]string{name: "x"}); len(got) > 0 {
			t.Errorf("AcceptHeaders kept %v", got)
		}
	}
}

func TestEnqueueRefusesTwoVersionsOfOneKey(t *testing.T) {
	for _, test := range []struct {
		events    []invoiced
		isRefused bool
	}{
		{[]invoiced{{1, "a"}, {2, "a"}}, true},
		{[]invoiced{{2, "a"}, {2, "b"}, {2, "a"}, {1, "a"}}, true},
		{[]invoiced{{1, "a"}, {1, "a"}}, false},
		{[]invoiced{{1, "a"}, {2, "b"}}, false},
	} {
		_, err := outbox.Encode(t.Context(), 1, test.events)
		namesRemedy := errors.As(err, new(*outbox.EventError)) &&
			strings.Contains(err.Error(), "EnqueueVersions")
		if namesRemedy != test.isRefused || !test.isRefused && err != nil {
			t.Errorf("%v: got %v, want a refusal: %t", test.events, err, test.isRefused)
		}
	}
}
