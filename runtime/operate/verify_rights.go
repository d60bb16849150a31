package operate

import (
	"context"

	"github.com/outboxgen/outboxgen/runtime/internal/broker"
	"github.com/outboxgen/outboxgen/runtime/internal/roster"
	"github.com/outboxgen/outboxgen/runtime/internal/survey"
)

// rights warns of missing grants that let a rolling deploy lose events. They are not problems,
// because the consumers may use another database role than this command.
func (v *verification) rights(ctx context.Context) error {
	reader := survey.NewReader(v.Store, nil)
	names := reader.ConsumerNames()
	if len(names) == 0 {
		return nil
	}
	_, receives := v.Service.Transport.(broker.Receiving)
	rights := roster.NewRights(reader.Pauser(names[0]), receives || v.sharesReceiver())
	if rights == nil {
		return nil
	}
	missing, _ := rights.Check(ctx) // the database may be a read-only replica
	if len(missing) == 0 {
		return nil
	}
	var warnings []string
	for _, g := range missing {
		warnings = append(warnings, g.Risk+"; "+g.Fix)
	}
	return v.warn("rights", warnings)
}
