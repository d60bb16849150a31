package eventstore

import (
	"regexp"
	"strings"
)

// Releases up to 0.9 store errors without a class. This file infers one from the texts that those
// releases write, so its patterns stay as they are when today's errors are reworded.

var (
	legacyBegun    = regexp.MustCompile(`^attempt \d+ began and has not ended`)
	legacyTooLarge = regexp.MustCompile(
		`(?i)too.large|larger than|maximum payload|size (limit|exceeds)|message has \d+ bytes`)
)

const legacyNotDurable = "events stay in the outbox, because the broker would lose them"

func inferEventClass(text string) ErrorClass {
	failures := strings.Count(text, "inbox: consumer ")
	waits := strings.Count(text, "other handlers are using the consumer's connections") +
		strings.Count(text, "the message timed out while it waited for other messages")

	switch {
	case legacyBegun.MatchString(text):
		return ErrorBegun
	case text == Overtaken:
		return ErrorOvertaken
	case strings.Contains(text, "the consumer gave up on the event, which blocks its key"):
		return ErrorBlocked
	case strings.HasPrefix(text, "a consumer blocks the key until the event succeeds"):
		return ErrorHolding
	case waits > 0 && waits >= failures:
		return ErrorWaited
	case failures > 0: // the rest of the text is a handler's, and the other classes are a broker's
		return ErrorOther
	case strings.Contains(text, legacyNotDurable):
		return ErrorNotDurable
	case strings.Contains(text, ": it needs a release "):
		return ErrorNeedsRelease
	case legacyTooLarge.MatchString(text):
		return ErrorTooLarge
	case strings.Contains(text, "give up on it with events park"):
		return ErrorDoubtful
	}
	return ErrorOther
}

func inferTopicClass(text string) ErrorClass {
	switch {
	case strings.Contains(text, "a consumer cannot use its database"):
		return ErrorDatabase
	case strings.Contains(text, legacyNotDurable):
		return ErrorNotDurable
	case IsBrokerFull(text):
		return ErrorFull
	}
	return ErrorOther
}
