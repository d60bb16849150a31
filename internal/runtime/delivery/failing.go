package delivery

import (
	"cmp"
	"maps"
	"sync"
	"time"
)

const (
	maxFailing = 10_000
	// failingGrace is how long a message is remembered after its retry was due. It may have hung,
	// or been handled by another replica.
	failingGrace = 10 * time.Minute
	// overdueAfter is how long a message is reported after its retry was due, unless the retry has
	// started in this process. The broker has probably given the message to another replica.
	overdueAfter = 20 * time.Second
)

// Failing tracks a consumer's messages that have failed and are still with the broker. The zero
// value is ready for concurrent use.
type Failing struct {
	mu       sync.Mutex
	messages map[any]failingSpan
}

type failingSpan struct {
	first, retry time.Time
	isRunning    bool // its retry has started
}

// Add is AddAttempt for a failure that took no time.
func (f *Failing) Add(message any, delay time.Duration) time.Duration {
	return f.AddAttempt(message, time.Now(), delay)
}

// AddAttempt records the failure of an attempt that started at began. It returns the time from the
// start of the message's first attempt until its retry.
func (f *Failing) AddAttempt(message any, began time.Time, delay time.Duration) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	s, found := f.messages[message]
	if !found {
		if f.messages == nil || len(f.messages) >= maxFailing {
			f.reset()
		}
		s.first = cmp.Or(began, now)
	}
	s.retry, s.isRunning = now.Add(delay), false
	f.messages[message] = s
	return s.retry.Sub(s.first)
}

// Retrying records the start of an attempt, if the message has failed before.
func (f *Failing) Retrying(message any) {
	f.change(message, func(s *failingSpan) { s.isRunning = true })
}

// Release records that the message has been handed over, so that its retry is due at once.
func (f *Failing) Release(message any) {
	f.change(message, func(s *failingSpan) { s.retry, s.isRunning = time.Now(), false })
}

func (f *Failing) change(message any, edit func(*failingSpan)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s, found := f.messages[message]; found {
		edit(&s)
		f.messages[message] = s
	}
}

// Since returns the start of a failing message's first attempt, or the zero time if no failure of
// the message is recorded.
func (f *Failing) Since(message any) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.messages[message].first
}

// reset forgets all messages but the oldest, which an alert reports.
func (f *Failing) reset() {
	var oldest any
	for message, s := range f.messages {
		if oldest == nil || s.first.Before(f.messages[oldest].first) {
			oldest = message
		}
	}
	kept := map[any]failingSpan{}
	if oldest != nil {
		kept[oldest] = f.messages[oldest]
	}
	f.messages = kept
}

// Remove forgets a message that was handled or stored.
func (f *Failing) Remove(message any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.messages, message)
}

// Longest returns the longest time that a message is known to have waited.
func (f *Failing) Longest() (longest time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.messages,
		func(_ any, s failingSpan) bool { return time.Since(s.retry) > failingGrace })
	for _, s := range f.messages {
		if s.isRunning || time.Since(s.retry) <= overdueAfter {
			longest = max(longest, min(time.Since(s.first), s.retry.Sub(s.first)))
		}
	}
	return longest
}

// Undecoded identifies, by a hash of its body, a message whose decoder is unavailable.
type Undecoded uint32

// DecoderGrace is how long the failure of a decoder counts as current.
const DecoderGrace = time.Minute

// AwaitsDecoder reports whether a message has repeatedly found its decoder unavailable.
func (f *Failing) AwaitsDecoder() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for message, s := range f.messages {
		_, undecoded := message.(Undecoded)
		if undecoded && s.retry.Sub(s.first) > time.Second && time.Since(s.retry) < DecoderGrace {
			return true
		}
	}
	return false
}
