package eventstore_test

import (
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const byHandler = "inbox: consumer ledger: deposit.made@1 7: "

// earlierErrors are errors as release 0.9 stores them.
var earlierErrors = map[string]eventstore.ErrorClass{
	"":                                  "",
	"attempt 2 began and has not ended": eventstore.ErrorBegun,
	"outboxregistry: encode a@1: it needs a release that has it":   eventstore.ErrorNeedsRelease,
	"nats: maximum payload exceeded":                               eventstore.ErrorTooLarge,
	"400; if the event is invalid, give up on it with events park": eventstore.ErrorDoubtful,
	"a consumer blocks the key until the event succeeds: no rates": eventstore.ErrorHolding,
	eventstore.Overtaken: eventstore.ErrorOvertaken,

	byHandler + "the consumer gave up on the event, which blocks its key":  eventstore.ErrorBlocked,
	byHandler + "the message timed out while it waited for other messages": eventstore.ErrorWaited,
	byHandler + "it needs a release by compliance":                         eventstore.ErrorOther,
	byHandler + "the amount is too large":                                  eventstore.ErrorOther,
	byHandler + "attempt 2 began and has not ended":                        eventstore.ErrorOther,
}

func TestStoredClassHoldsWhateverTheErrorSays(t *testing.T) {
	for text := range earlierErrors {
		column := eventstore.ErrorFull.StoredWith(text)
		got := eventstore.ReadErrorClass(column, text)
		if text != "" && got != eventstore.ErrorFull {
			t.Errorf("%q: got %q, want the stored class", text, got)
		}
	}
}

func TestClassIsInferredIfAnEarlierReleaseWroteTheError(t *testing.T) {
	stale := eventstore.ErrorFull.StoredWith("the error before")
	for text, want := range earlierErrors {
		for _, column := range []string{"", stale} {
			if got := eventstore.ReadErrorClass(column, text); got != want {
				t.Errorf("%q with the column %q: got %q, want %q", text, column, got, want)
			}
		}
	}
}

func TestTopicsClassIsInferredOnlyIfItsReportHasNone(t *testing.T) {
	const full = `"error": "no space left on device"`
	for members, want := range map[string]eventstore.ErrorClass{
		full:                              eventstore.ErrorFull,
		full + `, "error_class": "other"`: eventstore.ErrorOther,
		`"error": "a consumer cannot use its database: no space left"`: eventstore.ErrorDatabase,
	} {
		var r eventstore.ListUnreachableResult
		if err := r.Add(storage.ID{}, "[{"+members+"}]", time.Second); err != nil {
			t.Fatal(err)
		}
		if got := r.Topics[0].ErrorClass; got != want {
			t.Errorf("%s: got %q, want %q", members, got, want)
		}
	}
}
