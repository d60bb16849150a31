// Code generated from ../sqlite/portable_convert.go. DO NOT EDIT.

package mysql

import (
	"database/sql"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func toInt[N int | int32](n N) int64 { return int64(n) }
func fromBool(n int64) bool          { return n != 0 }
func toTime(t time.Time) int64       { return t.UnixMicro() }
func fromTime(us int64) time.Time    { return time.UnixMicro(us) }
func affected(rows int64) int        { return int(rows) }
func toID(id outbox.ID) []byte       { return id[:] }
func toTextID(id outbox.ID) []byte   { return id[:] }

func toBool(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func fromJSON(text *string) []byte {
	if text == nil {
		return nil
	}
	return []byte(*text)
}

// toNullID converts the zero ID to NULL.
func toNullID(id outbox.ID) []byte {
	if id == (outbox.ID{}) {
		return nil
	}
	return id[:]
}

func fromID(column []byte) (id outbox.ID) {
	copy(id[:], column)
	return id
}

type (
	eventRow  = outboxdb.ReadEventsRow
	eventRows interface {
		eventRow | outboxdb.ReadDueRow | outboxdb.ReadKeysRow | outboxdb.ListEnqueuedRow |
			outboxdb.ListEnqueuedDelayedRow
	}
)

// transaction is the type of the driver's transactions.
type transaction = *sql.Tx

func outboxSeq(r *outboxdb.FindEventsRow) int64 { return r.OutboxSeq }

func pageOfSent(p erasestore.Page) outboxdb.ScanSentParams {
	return outboxdb.ScanSentParams(pageBySeq(p))
}

func sentRow(r erasestore.Row) outboxdb.EraseSentParams {
	return outboxdb.EraseSentParams{Seq: r.Seq, ID: toID(r.ID)}
}
