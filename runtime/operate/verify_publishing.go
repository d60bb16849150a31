package operate

import (
	"context"
	"fmt"
	"slices"

	"github.com/outboxgen/outboxgen/runtime/internal/upper/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// publishing reports what the relays have found by writing to their topics, since a read-only
// mirror passes the checks of a topic's settings. The findings are warnings, because the release
// that is being verified may be their remedy.
func (v *verification) publishing(ctx context.Context) error {
	s := &survey.Survey{Limit: survey.Limit}
	if err := survey.NewReader(v.Store, nil).ReadOutbox(ctx, s, storage.StatePending); err != nil {
		return v.warn("publishing", []string{err.Error()})
	}
	var warnings []string
	for _, t := range s.Topics {
		i := slices.IndexFunc(s.Unreachable,
			func(u storage.UnreachableTopic) bool { return u.Topic == t.Name })
		if i >= 0 {
			warnings = append(warnings,
				fmt.Sprintf("topic %s accepts no events: %s", t.Name, s.Unreachable[i].Error))
		} else if t.Refused > 0 {
			warnings = append(warnings,
				fmt.Sprintf("topic %s has refused events; events list gives the reason", t.Name))
		}
	}
	if len(warnings) == 0 {
		return nil
	}
	return v.warn("publishing", warnings)
}
