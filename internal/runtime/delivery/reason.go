package delivery

import "sync/atomic"

// ParkedText is the log message for a message that a consumer has parked.
const ParkedText = "the consumer gave up on an event and parked the message"

// Reason holds the text of an error, without personal data. It is safe for concurrent use, because
// a program's wrapper may pass one delivery to several inboxes.
type Reason struct{ text atomic.Value }

// Set records the text. It does nothing if r is nil.
func (r *Reason) Set(text string) {
	if r != nil {
		r.text.Store(text)
	}
}

// String returns the last text that was recorded, or "".
func (r *Reason) String() string {
	text, _ := r.text.Load().(string)
	return text
}
