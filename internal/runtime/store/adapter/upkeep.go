package adapter

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

const (
	chunkSize      = 5000 // rows that one transaction deletes
	schemaInterval = 10 * time.Second
)

// InChunks calls remove until it fails or removes fewer rows than its limit, and returns the total.
func InChunks(remove func(limit int) (int, error)) (total int, err error) {
	for {
		n, err := remove(chunkSize)
		if total += n; err != nil || n < chunkSize {
			return total, err
		}
	}
}

// PurgeDeadLetters deletes the dead letters that died before a time, and returns their number.
func PurgeDeadLetters(ctx context.Context, s storage.Operator, before time.Time) (int, error) {
	return InChunks(func(limit int) (int, error) {
		r, err := s.Purge(ctx,
			storage.PurgeParams{What: storage.PurgeDead, Before: before, Limit: limit})
		return r.Rows, err
	})
}

// ReadProblems runs queries that name every column the store reads, and describes their failures.
// Inbox is nil for a catalogue without consumers.
func ReadProblems(ctx context.Context, s interface {
	storage.Store
	storage.Operator
}, inbox inboxstore.Operator) (problems []string) {
	try := func(_ any, err error) {
		if handlertx.IsServerFault(err) || handlertx.IsCancelled(err) {
			problems = append(problems, err.Error())
		} else if err != nil {
			problems = append(problems, err.Error()+": grant SELECT to the role, or compare the "+
				"tables with the generated schema.sql")
		}
	}
	try(s.FindEvents(ctx, storage.FindEventsParams{State: storage.StateDead, Limit: 1}))
	try(s.Read(ctx, storage.ReadParams{Shards: []storage.ShardRead{{Limit: 1}}, MaxBytes: 1}))
	try(s.ListActions(ctx, storage.ListActionsParams{}))
	try(s.ListUnreachable(ctx, storage.ListUnreachableParams{}))
	if inbox != nil {
		try(inbox.ListDeadMessages(ctx, inboxstore.ListDeadMessagesParams{Limit: 1}))
	}
	return problems
}

// SchemaCheck limits how often handlers check the schema. The zero value is ready for use.
type SchemaCheck struct{ passed atomic.Int64 }

// Do calls check unless it succeeded in the last ten seconds.
func (c *SchemaCheck) Do(check func() error) error {
	now := time.Now().UnixNano()
	if time.Duration(now-c.passed.Load()).Abs() <= schemaInterval {
		return nil
	}
	err := check()
	if err == nil {
		c.passed.Store(now)
	}
	return err
}

// UnlessDenied returns err, or nil if it reports a missing privilege. It is for tables that were
// added after users granted their roles' rights.
func UnlessDenied(err error) error {
	if handlertx.IsDenied(err) {
		return nil
	}
	return err
}
