package inbox

import (
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox/internal/waiting"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// This file holds the rules for code that 29beab3b or an earlier release generated, and for code
// that was regenerated with Config.Legacy. Such programs rely on that release's behaviour, and may
// lack the commands that the current rules need, such as inbox park.

// importGrace is how long a new event of an imported service waits for a release that handles it.
const importGrace = 5 * time.Minute

// isOlderStore reports whether 29beab3b or an earlier release generated a store. Every generated
// store is an outbox store too, and only those of later releases keep process reports.
func isOlderStore(store any) bool {
	_, isGenerated := store.(storage.Store)
	_, keepsReports := store.(storage.ProcessStore)
	return isGenerated && !keepsReports
}

// withAnyTopic returns a copy of the formats in which each accepts messages of unknown topics.
func withAnyTopic(formats []Format) []Format {
	formats = slices.Clone(formats)
	for n := range formats {
		formats[n].AnyTopic = true
	}
	return formats
}

// forHandler returns m as its handler sees it. Older handlers get the id that the producer sent,
// although the inbox deduplicates by an id that other events cannot share.
func (i *Inbox[Tx]) forHandler(m *outbox.Message) *outbox.Message {
	if !i.isOlder || !waiting.HasFormerID(m) || !sharesFormerID(m) {
		return m
	}
	sent := *m
	sent.ID, sent.FormerID = m.FormerID, outbox.ID{}
	return &sent
}
