package binding_test

import (
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

type movingInbox struct{ inbox.Maintained }

func (movingInbox) Config() inbox.Config {
	return inbox.Config{Topics: []string{"new"}, ExtraTopics: []string{"old"}}
}

func TestExtraTopicsAreReadAsFormerTopics(t *testing.T) {
	t.Parallel()
	var s binding.Set
	s.AddConsumer("ledger", "Ledger", true, movingInbox{})
	if got := s.Consumer("ledger").FormerTopics; !slices.Equal(got, []string{"old"}) {
		t.Errorf("got %q, want the old topic", got)
	}
}
