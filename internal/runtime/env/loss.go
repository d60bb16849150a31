package env

import (
	"fmt"
	"time"
)

// RelayLoss says that a broker no longer has events that it had acknowledged. Its texts are stored,
// so they must quote no message.
type RelayLoss struct {
	Topic         string
	Cause, Remedy string
	// Since and Until enclose the events' times of publication. They are zero if that is unknown.
	Since, Until time.Time
}

// String describes the loss and its remedy.
func (l RelayLoss) String() string {
	if l.Since.IsZero() {
		return l.Cause + "; " + l.Remedy
	}
	return fmt.Sprintf("%s; they are among those published between %s and %s; %s", l.Cause,
		l.Since.UTC().Format(time.RFC3339), l.Until.UTC().Format(time.RFC3339), l.Remedy)
}
