package queries

import (
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// This file continues package convert, for the types of pgx.

func IDToUUID(id storage.ID) pgtype.UUID   { return pgtype.UUID{Bytes: id, Valid: true} }
func IDFromUUID(id pgtype.UUID) storage.ID { return id.Bytes }

func OptionalIDToUUID(id storage.ID) pgtype.UUID {
	return pgtype.UUID{Bytes: id, Valid: id != storage.ID{}}
}

func IDsToUUIDs(ids []storage.ID) []pgtype.UUID { return convert.Map(ids, IDToUUID) }

// IDFilterToUUIDs converts an empty filter to NULL.
func IDFilterToUUIDs(ids query.IDFilter) []pgtype.UUID {
	if len(ids) == 0 {
		return nil
	}
	return IDsToUUIDs(ids)
}

func TextToPgText(s string) pgtype.Text   { return pgtype.Text{String: s, Valid: s != ""} }
func TextFromPgText(t pgtype.Text) string { return t.String }

func OptionalTimeToPgTime(t time.Time) pgtype.Timestamptz {
	return pgtype.Timestamptz{Time: t, Valid: !t.IsZero()}
}
