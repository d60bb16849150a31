//go:build servers

package console_test

import (
	"testing"
	"time"
)

// In these tests, work without a tenant passes the north's failure on to the south.

func TestMessageThatIsOnlyQueuedHasNoRetry(t *testing.T) {
	eachScopedEngine(t, func(w *world) {
		ids := w.holdMessages(time.Hour, messageFor("north"), messageFor(""), messageFor("south"))

		w.command("inbox show "+ids[1]).has("next retry", "earlier message")
		w.command("inbox show " + ids[2]).has("queued").lacks("next retry")
		w.command("inbox show --json " + ids[2]).lacks("next_at")
	})
}
