package binding_test

import (
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/binding"
)

type movingInbox struct{ inboxstore.Maintained }

func (movingInbox) Config() inboxstore.Config {
	return inboxstore.Config{Topics: []string{"new"}, ExtraTopics: []string{"old"}}
}

func TestExtraTopicsAreReadAsFormerTopics(t *testing.T) {
	t.Parallel()
	var s binding.Set
	s.AddConsumer("ledger", "Ledger", true, movingInbox{})
	if got := s.Consumer("ledger").FormerTopics; !slices.Equal(got, []string{"old"}) {
		t.Errorf("got %q, want the old topic", got)
	}
}
