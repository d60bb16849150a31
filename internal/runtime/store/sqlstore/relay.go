package sqlstore

import (
	"cmp"
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/internal/runtime/store/reconcilestore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Join implements eventstore.Relay.
func (s *Store) Join(ctx context.Context, p eventstore.JoinParams) (eventstore.JoinResult, error) {
	warnings, err := s.Register(ctx, p)
	r := eventstore.JoinResult{Warnings: warnings}
	if err == nil {
		r.Identity, err = s.Identify(ctx, eventstore.IdentifyParams{})
	}
	return r, s.failed("outbox: join", err)
}

// Renew implements eventstore.Relay.
func (s *Store) Renew(
	ctx context.Context, p eventstore.RenewParams,
) (eventstore.RenewResult, error) {
	n, err := s.change(ctx, Queries.RenewRelay,
		query.RenewRelayParams{Relay: p.Relay, LeaseUs: p.Lease.Microseconds()})
	if n == 0 {
		return eventstore.RenewResult{},
			cmp.Or(s.failed("outbox: renew", err), eventstore.ErrLeaseLost)
	}
	c, err := s.db.CountRelaysAndShards(ctx)
	return eventstore.RenewResult{Relays: int(c.Relays), Shards: int(c.Shards)},
		s.failed("outbox: count relays", err)
}

// ReadPayloads implements eventstore.Relay.
func (s *Store) ReadPayloads(
	ctx context.Context, p eventstore.ReadPayloadsParams,
) (eventstore.ReadPayloadsResult, error) {
	seqs := convert.Map(p.At, func(at storage.Position) int64 { return at.Seq })
	rows, err := s.db.ReadPayloads(ctx, seqs)

	payloads := make(map[storage.Position][]byte, len(rows))
	for _, r := range rows {
		at := storage.Position{Shard: int32(r.Shard), Seq: r.Seq, Event: r.ID}
		payloads[at] = r.Payload
	}
	return eventstore.ReadPayloadsResult{Payloads: payloads}, s.failed("outbox: read payloads", err)
}

// ItemsOf converts the rows of any query that reads events.
func (c *Catalogue) ItemsOf(rows []*query.ReadDueRow) []eventstore.Item {
	return convert.Map(rows, c.ItemOf)
}

// ItemOf converts a row of any query that reads events.
func (c *Catalogue) ItemOf(r *query.ReadDueRow) eventstore.Item {
	i := eventstore.Item{
		ID: r.ID, Type: r.Type, Version: int32(r.Version), Source: c.Settings.Service,
		Topic: r.Topic, Key: r.Key, Payload: r.Payload, ContentType: r.ContentType,
		CausationID: r.CausationID, CreatedAt: r.CreatedAt,
		Shard: int32(r.Shard), Seq: r.Seq, Event: r.ID,
		Attempts: int32(r.Attempts), Interrupted: r.Interrupted,
		NotDue: r.NotDue, HasFailed: r.Failed, Omitted: int(r.Size) - len(r.Payload),
	}
	decode(&i, r.Headers, r.Policy)
	return i
}

// Rows is a pgx.Rows or a *sql.Rows.
type Rows interface {
	Next() bool
	Scan(...any) error
	Err() error
}

// ScanPage reads the rows of reconcilestore.Source.ReconcileRows. The caller closes them.
func ScanPage(rows Rows) ([]reconcilestore.Row, error) {
	var page []reconcilestore.Row
	for rows.Next() {
		var r reconcilestore.Row
		if err := rows.Scan(&r.Key, &r.Since); err != nil {
			return nil, err
		}
		page = append(page, r)
	}
	return page, rows.Err()
}
