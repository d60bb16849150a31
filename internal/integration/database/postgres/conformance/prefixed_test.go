//go:build servers

package conformance_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
)

func TestPrefixedStore(t *testing.T) {
	t.Parallel()
	storesuite.TestStore(t, prefixedStore)
	storesuite.TestRetention(t, prefixedStore)
	storesuite.TestStoreOverlap(t, prefixedStore)
}

func TestPrefixedInbox(t *testing.T) {
	t.Parallel()
	storesuite.TestInbox(t, prefixedInbox)
	storesuite.TestDeadInbox(t, prefixedInbox)
	storesuite.TestInboxOverlap(t, prefixedInbox)
	storesuite.TestDeadInboxOverlap(t, prefixedInbox)
}

// TestTheDocumentedRightsOfConsumersSuffice runs the suites as a role that has the rights which
// docs/reference/rights.md names, and no others.
func TestTheDocumentedRightsOfConsumersSuffice(t *testing.T) {
	t.Parallel()
	storesuite.TestDeadInbox(t, openWithRights("inbox_attempt, inbox_dead")) // before an upgrade
	storesuite.TestWaitingInbox(t,
		openWithRights("inbox_attempt, inbox_dead, inbox_hold, inbox_backoff, inbox_horizon"))
}
