package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/xid"
)

// statusShard marks the row of ReadShardsWithStatus that is not an event.
const statusShard = -1

// splitStatus converts the rows of the query ReadShardsWithStatus. Connections is the value of
// eventstore.CheckResult.Connections.
func splitStatus(rows []eventstore.Item, connections int64) (eventstore.ReadResult, error) {
	n := len(rows) - 1
	if n < 0 || rows[n].Shard != statusShard {
		return eventstore.ReadResult{}, errors.New("the status row is missing")
	}
	status, err := parseStatus(rows[n].Key)
	if err != nil {
		return eventstore.ReadResult{}, fmt.Errorf("the status row: %w", err)
	}
	status.Check.Connections = connections
	return eventstore.ReadResult{Items: rows[:n], Status: status}, nil
}

func parseStatus(text string) (*eventstore.Status, error) {
	var (
		s          eventstore.Status
		mark       xid.Mark
		files      int64
		registered bool
		snapshot   string
	)
	_, err := fmt.Sscan(text, &mark.Seq, &mark.Xid, &files, &registered,
		&s.Check.Relays, &s.Check.Free, &s.RetryDue, &s.DelayedDue, &snapshot)
	if err != nil {
		return nil, err
	}
	s.Check.Incarnation, s.Check.LastSeq = strconv.FormatInt(files, 16), max(0, mark.Seq)
	var sample xid.Sample
	if mark.Xid != 0 {
		if sample.Mark = &mark; mark.Seq < 0 {
			return nil, errors.New("the role cannot read the sequence outbox_seq: grant SELECT")
		}
	}
	sample.Snapshot, err = parseSnapshot(snapshot)
	s.LeaseLost, s.Watermark = !registered, sample
	return &s, err
}

// parseSnapshot parses the text of a pg_snapshot, such as "10:20:10,14".
func parseSnapshot(text string) (*xid.Snapshot, error) {
	var ids []uint64
	separator := func(r rune) bool { return r == ':' || r == ',' }
	for field := range strings.FieldsFuncSeq(text, separator) {
		id, err := strconv.ParseUint(field, 10, 64)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	if len(ids) < 2 {
		return nil, fmt.Errorf("%q is not a snapshot", text)
	}
	slices.Sort(ids[2:])
	return &xid.Snapshot{Xmax: ids[1], InProgress: ids[2:]}, nil
}
