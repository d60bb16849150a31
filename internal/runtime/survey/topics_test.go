package survey

import (
	"testing"
	"time"
)

func TestUnpublishedTopicAsksForARelayOnlyIfNoneHasStarted(t *testing.T) {
	relay := []string{"consume", "relay"}
	for name, c := range map[string]struct {
		process Process
		want    string
	}{
		"waiting for the broker": {Process{Roles: relay}, "verify"},
		"stopped":                {Process{Roles: relay, Stopped: true}, "relay"},
		"silent":                 {Process{Roles: relay, Ago: 10 * time.Minute}, "relay"},
		"another role":           {Process{Roles: []string{"consume"}}, "relay"},
	} {
		s := Survey{
			Topics:    []Topic{{Name: "orders", Pending: 1, NoRelay: true}},
			Processes: []Process{c.process},
		}
		if got := s.Problems(); len(got) != 1 || got[0].Command != c.want {
			t.Errorf("%s: got %+v, want the command %q", name, got, c.want)
		}
	}
}

func TestRefusalSaysThatItDescribesOneOfSeveralKeys(t *testing.T) {
	for refused, want := range map[int]string{
		1: "keys held by an undelivered event: 1",
		8: "keys held by an undelivered event: 8; only one is described here, but the command " +
			"retries them all",
	} {
		var topic Topic
		topic.Pending, topic.Refused = refused, refused
		if got := topic.problems(true)[0].Reason; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCommandQuotesATopicThatAShellWouldSplitOrExpand(t *testing.T) {
	for name, want := range map[string]string{
		"shop.orders-v1": `dead replay --topic shop.orders-v1`,
		"orders → books": `dead replay --topic 'orders → books'`,
		"$orders":        `dead replay --topic '$orders'`,
		"ann's orders":   `dead replay --topic 'ann'\''s orders'`,
	} {
		topic := Topic{Name: name, Dead: 1}
		if got := topic.problems(true)[0].Command; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
