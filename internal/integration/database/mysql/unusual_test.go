//go:build servers

package mysql_test

import (
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
)

func TestPrefixedStoreWithUnusualSettings(t *testing.T) {
	storesuite.TestStore(t, retaining(unusual...))
	storesuite.TestRetention(t, retaining(unusual...))
	storesuite.TestOperator(t, plain(unusual...))
	storesuite.TestDeadInbox(t, inboxes(unusual...))
}
