package env

import (
	"fmt"
	"time"
)

// RelayLoss says that a broker no longer has events that it had acknowledged.
type RelayLoss struct {
	Topic string
	Cause string // is stored, so it must quote no message
	// Since and Until enclose the events' times of publication. They are zero if that is unknown.
	Since, Until time.Time
}

// String describes the loss and its remedy.
func (l RelayLoss) String() string {
	if l.Since.IsZero() {
		return l.Cause + ", so its consumers may have missed events; republish them for each " +
			"consumer with events replay --consumer NAME --newer AGE"
	}
	return fmt.Sprintf("%s; they were published between %s and %s, so repeat that period's "+
		"replays, or enqueue its events again from your own tables", l.Cause,
		l.Since.UTC().Format(time.RFC3339), l.Until.UTC().Format(time.RFC3339))
}
