package eventstore

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// UnreachableTopic is a topic that a relay cannot reach: its circuit breaker is open.
type UnreachableTopic struct {
	Relay storage.ID    `json:"-"`
	Topic string        `json:"topic"`
	For   time.Duration `json:"for"` // how long it has been unreachable
	Error string        `json:"error"`
	// ErrorClass needs no checksum, because a relay replaces its whole report.
	ErrorClass ErrorClass `json:"error_class,omitzero"`
}

// ReportUnreachableParams are the parameters of Relay.ReportUnreachable.
type ReportUnreachableParams struct {
	Relay  storage.ID
	Topics []UnreachableTopic // the complete list
}

// Text returns the stored form of the topics, or "" if there are none.
func (p ReportUnreachableParams) Text() string {
	if len(p.Topics) == 0 {
		return ""
	}
	text, _ := json.Marshal(p.Topics) // texts and numbers have no error
	return string(text)
}

// ReportUnreachableResult is the result of Relay.ReportUnreachable.
type ReportUnreachableResult struct{}

// ListUnreachableParams are the parameters of Operator.ListUnreachable.
type ListUnreachableParams struct{}

// ListUnreachableResult is the result of Operator.ListUnreachable.
type ListUnreachableResult struct{ Topics []UnreachableTopic }

// Add adds a relay's earlier report, in the format of ReportUnreachableParams.Text.
func (r *ListUnreachableResult) Add(relay storage.ID, text string, ago time.Duration) error {
	var topics []UnreachableTopic
	if err := json.Unmarshal([]byte(text), &topics); err != nil {
		return fmt.Errorf("outbox: read the unreachable topics of relay %s: %w", relay, err)
	}
	for _, t := range topics {
		t.Relay, t.For = relay, t.For+ago
		if t.ErrorClass == "" {
			t.ErrorClass = inferTopicClass(t.Error)
		}
		r.Topics = append(r.Topics, t)
	}
	return nil
}
