package postgres

import (
	"math"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The conversions between runtime values and the types that sqlc uses for pgx.

func toInt[N int | int32](n N) int32    { return int32(min(n, math.MaxInt32)) }
func toOptionalLimit(n int) int64       { return int64(n) }
func toBool(b bool) bool                { return b }
func fromBool(b bool) bool              { return b }
func toTime(t time.Time) time.Time      { return t }
func fromTime(t time.Time) time.Time    { return t }
func toJSON(text []byte) []byte         { return text }
func fromJSON(text []byte) []byte       { return text }
func toNullText(s string) pgtype.Text   { return pgtype.Text{String: s, Valid: s != ""} }
func fromNullText(t pgtype.Text) string { return t.String }
func toList[T any](values []T) []T      { return values }
func affected(rows []pgtype.UUID) int   { return len(rows) }
func toID(id outbox.ID) pgtype.UUID     { return pgtype.UUID{Bytes: id, Valid: true} }
func fromID(id pgtype.UUID) outbox.ID   { return id.Bytes }
func toTextID(id outbox.ID) string      { return id.String() }

// toNullID converts the zero ID to NULL.
func toNullID(id outbox.ID) pgtype.UUID { return pgtype.UUID{Bytes: id, Valid: id != outbox.ID{}} }

// toIDs returns ids as text, which pgx can send in all of its modes.
func toIDs(ids []outbox.ID) []string { return adapter.Map(ids, toTextID) }

// toIDFilter converts an empty list to NULL, which matches every event.
func toIDFilter(ids []outbox.ID) []string { return append([]string(nil), toIDs(ids)...) }

type (
	eventRow  = outboxdb.ReadShardsRow
	eventRows interface {
		eventRow | outboxdb.ReadDueRow | outboxdb.ReadKeysRow |
			outboxdb.ReadShardsWithStatusRow | outboxdb.ListEnqueuedRow |
			outboxdb.ListEnqueuedDelayedRow
	}
)

type queries = outboxdb.Queries

var listOwn = listVisible

func claimedPayload(r *outboxdb.ClaimJobsRow) (payload []byte, size int64) {
	return r.Payload, int64(r.Size)
}

// outboxSeq returns 0, because an event keeps its seq when it leaves the outbox.
func outboxSeq(*outboxdb.FindEventsRow) int64 { return 0 }

func pageOfSent(p erasestore.Page) outboxdb.ScanSentParams {
	return outboxdb.ScanSentParams(pageByTime(p))
}

func sentRow(r erasestore.Row) outboxdb.EraseSentParams {
	return outboxdb.EraseSentParams{Seq: r.Seq, ID: toID(r.ID), SentAt: r.At}
}

// anyText and literalText are the wildcard and the escapes of LIKE.
const anyText = "%"

var literalText = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)
