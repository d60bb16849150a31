// Code generated from ../postgres/shared_upkeep.go. DO NOT EDIT.

package mysql

import (
	"cmp"
	"context"
	"errors"

	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
)

// Renew implements storage.Store.
func (s *Store) Renew(ctx context.Context, p storage.RenewParams) (storage.RenewResult, error) {
	n, err := s.change(ctx, (*queries).RenewRelay,
		outboxdb.RenewRelayParams{Relay: toID(p.Relay), LeaseUs: p.Lease.Microseconds()})
	if n == 0 {
		return storage.RenewResult{}, cmp.Or(s.failed("outbox: renew", err), storage.ErrLeaseLost)
	}
	c, err := s.db.CountRelaysAndShards(ctx)
	return storage.RenewResult{Relays: int(c.Relays), Shards: int(c.Shards)},
		s.failed("outbox: count relays", err)
}

// CountBacklog implements storage.Store.
func (s *Store) CountBacklog(
	ctx context.Context, p storage.CountBacklogParams,
) (storage.CountBacklogResult, error) {
	rows, err := s.db.CountBacklog(ctx, toInt(p.Limit))
	var result storage.CountBacklogResult
	for _, r := range rows {
		result.Add(storage.TopicBacklog{
			Topic: r.Topic, Pending: int(r.Pending), Retrying: int(r.Retrying),
			Oldest: fromMicros(r.OldestUs), DeadLetters: int(r.Dead), Delayed: int(r.Delayed),
		})
	}
	return result, s.failed("outbox: count the backlog", err)
}

// ReportUnreachable implements storage.Store.
func (s *Store) ReportUnreachable(
	ctx context.Context, p storage.ReportUnreachableParams,
) (storage.ReportUnreachableResult, error) {
	q := outboxdb.ReportUnreachableParams{Relay: toID(p.Relay), Topics: p.Text()}
	err := s.write(ctx, func(db *queries) error { return db.ReportUnreachable(ctx, q) })
	return storage.ReportUnreachableResult{}, s.failed("outbox: report unreachable topics", err)
}

// Maintain implements storage.Store.
func (s *Outbox[Tx]) Maintain(
	ctx context.Context, _ storage.MaintainParams,
) (storage.MaintainResult, error) {
	var errs []error
	if s.sql.Has(tables.Retention) {
		errs = append(errs, s.maintainSent(ctx, s.settings.Retention))
	}
	errs = append(errs, s.protect(ctx)) // a new partition has the default privileges
	if s.sql.Has(tables.Idempotency) {
		_, err := s.settings.SweepExpiredKeys(ctx, s.keysWithJobs())
		errs = append(errs, err)
	}

	var result storage.MaintainResult
	if s.settings.DeadRetention > 0 {
		now, err := s.db.ReadClock(ctx)
		if err == nil {
			before := fromTime(now).Add(-s.settings.DeadRetention)
			result.Purged, err = adapter.PurgeDeadLetters(ctx, s, before)
		}
		errs = append(errs, err)
	}
	return result, s.failed("outbox: maintain", errors.Join(append(errs, s.compact(ctx))...))
}

// keysWithJobs returns the parts that a sweep needs. A key may last as long as a job.
func (s *Outbox[Tx]) keysWithJobs() keystore.Sweeper {
	if !s.settings.HasJobs {
		return Keys[Tx]{s}
	}
	return struct {
		*Outbox[Tx]
		Keys[Tx]
		Jobs[Tx]
	}{s, Keys[Tx]{s}, Jobs[Tx]{s}}
}

// Purge implements storage.Operator.
func (s *Store) Purge(ctx context.Context, p storage.PurgeParams) (storage.PurgeResult, error) {
	n, err := s.purge(ctx, p)
	return storage.PurgeResult{Rows: int(n)}, s.failed("outbox: purge", err)
}

func (s *Store) purge(ctx context.Context, p storage.PurgeParams) (int64, error) {
	q := outboxdb.PurgeDeadParams{Before: toTime(p.Before), Count: toInt(p.Limit)}
	switch {
	case p.What == storage.PurgeDead && p.CountOnly:
		n, err := s.db.CountPurgeable(ctx, q.Before)
		return n.Dead, err
	case p.What == storage.PurgeDead:
		return s.change(ctx, (*queries).PurgeDead, q)
	case p.What == storage.PurgeActions && p.CountOnly:
		n, err := s.db.CountPurgeable(ctx, q.Before)
		return n.Actions, err
	case p.What == storage.PurgeActions:
		return s.change(ctx, (*queries).PurgeActions, outboxdb.PurgeActionsParams(q))
	case !s.sql.Has(tables.Retention):
		return 0, storage.ErrUnsupported
	case p.What == storage.PurgePublished && p.CountOnly:
		return s.db.CountSent(ctx, q.Before)
	case p.What == storage.PurgePublished:
		return s.purgeSent(ctx, p)
	}
	return 0, storage.ErrUnsupported
}
