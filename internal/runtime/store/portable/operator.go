package portable

import (
	"context"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// Channel implements sqlstore.Outbox. Neither engine has notifications.
func (Store) Channel() string { return "" }

// Notify implements eventstore.Relay.
func (Store) Notify(context.Context, eventstore.NotifyParams) (eventstore.NotifyResult, error) {
	return eventstore.NotifyResult{}, eventstore.ErrUnsupported
}

// Reset implements eventstore.Relay. It does nothing, because the engines' own code sees every
// timeout.
func (Store) Reset(context.Context, eventstore.ResetParams) (eventstore.ResetResult, error) {
	return eventstore.ResetResult{}, nil
}

// Protect implements sqlstore.Outbox. Neither engine grants rights on a new table by default.
func (Store) Protect(context.Context) error { return nil }

// ClearUnsetTimes completes the result of the query FindEvents, whose next_at is 0 for none.
func ClearUnsetTimes(rows []*query.FindEventsRow, err error) ([]*query.FindEventsRow, error) {
	for _, r := range rows {
		if r.NextAt.UnixMicro() == 0 {
			r.NextAt = time.Time{}
		}
	}
	return rows, err
}

// DiagnoseShards adds to problems if the catalogue's number of shards would move pending events.
func (s Store) DiagnoseShards(ctx context.Context, problems []string) ([]string, error) {
	moved, err := s.engine.Reads().KeysMove(ctx, int64(s.Settings.Shards))
	if moved != 0 {
		problems = append(problems, "the catalogue changes the number of shards, which would "+
			"move keys that have pending events: drain the outbox first")
	}
	return problems, err
}
