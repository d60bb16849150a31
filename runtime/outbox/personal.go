package outbox

import (
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/relayed"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/internal/ledger"
)

func init() { scrub.Constant(eventstore.Overtaken, relayed.HoldingText) }

func sourceOf(i *eventstore.Item) scrub.Source { return scrub.Event(i.TypeName(), i.Payload) }

// publishError is a publisher's error without personal data.
type publishError struct {
	error
	complete bool // no value can have been missed
}

func (e *publishError) Unwrap() error { return e.error }

// cleanOutcomes removes the personal data of events from their outcomes' errors. An error can quote
// any event of its batch.
func cleanOutcomes(events []*ledger.Event, outcomes []ledger.Outcome) {
	var values *scrub.Values
	for i, o := range outcomes {
		if o.Err == nil {
			continue
		}
		if values == nil {
			sources := make([]scrub.Source, len(events))
			for n, e := range events {
				sources[n] = sourceOf(e.Item)
			}
			values = scrub.Collect(sources...)
		}
		err := values.Error(o.Err)
		isComplete := scrub.IsComplete(err, sourceOf(events[i].Item))
		outcomes[i].Err = &publishError{findable(err, o.Err), isComplete}
	}
}

// storedError returns the text to store for the failure of e.
func storedError(e *ledger.Event) string {
	if failure, ok := errors.AsType[*publishError](e.Err); ok && !failure.complete {
		return scrub.Unmarked(eventstore.ErrorText(e.Err))
	}
	return ownError(e.Item, e.Err)
}

// ownError is storedError for an error that is known to quote no personal data.
func ownError(i *eventstore.Item, err error) string {
	return scrub.Marked(scrub.Safe(err), sourceOf(i))
}
