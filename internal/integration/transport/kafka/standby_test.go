//go:build servers

package servertest

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/subscribe"
)

type maintainedInbox struct {
	inbox.Handler
	maintained atomic.Bool
}

func (*maintainedInbox) Config() inbox.Config { return inbox.Config{} }

func (m *maintainedInbox) Upkeep(context.Context) error {
	m.maintained.Store(true)
	return nil
}

// Upkeep announces the events that a release handles.
func TestMemberWithoutPartitionsMaintainsItsInbox(t *testing.T) {
	t.Parallel()
	var h maintainedInbox
	newWorld(t).startIn(t, groupOf(group, "missing"), subscribe.Config{}, &h)
	eventually.True(t, "upkeep", h.maintained.Load)
}
