package operate

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/broker"
	"github.com/outboxgen/outboxgen/runtime/internal/presence"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/survey"
)

// rights warns of missing grants that let a rolling deploy lose events. They are not problems,
// because the consumers may use another database role than this command.
func (v *verification) rights(ctx context.Context) error {
	reader := survey.NewReader(v.Store, nil)
	_, receives := v.Service.Transport.(broker.Receiving)
	var warnings []string
	for n, name := range reader.ConsumerNames() {
		announces := n == 0 && (receives || v.sharesReceiver())
		rights := presence.NewRights(reader.Pauser(name), announces)
		// The program may have given the consumer its own connection.
		if c := v.Service.Handlers.Consumer(name); c != nil && c.Handled && v.member == nil {
			rights = cmp.Or(presence.NewRights(c.Inbox, announces), rights)
		}
		if rights == nil {
			continue
		}
		missing, _ := rights.Check(ctx) // the database may be a read-only replica
		for _, g := range missing {
			warnings = append(warnings, "consumer "+name+": "+g.Risk+"; "+g.Fix)
		}
	}
	if len(warnings) == 0 {
		return nil
	}
	return v.warn("rights", warnings)
}
