package convert

import (
	"encoding/hex"
	"encoding/json"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// IDsToTexts is for PostgreSQL, because pgx can send texts in all of its modes.
func IDsToTexts(ids []storage.ID) []string { return Map(ids, IDToText) }

// IDFilterToTexts converts an empty filter to NULL.
func IDFilterToTexts(ids query.IDFilter) []string {
	if len(ids) == 0 {
		return nil
	}
	return IDsToTexts(ids)
}

// MySQL takes a list as the elements of a sqlc.slice.

func IDsToBlobs(ids []storage.ID) [][]byte        { return Map(ids, IDToBytes) }
func IDFilterToBlobs(ids query.IDFilter) [][]byte { return IDsToBlobs(ids) }

func Int32sToInt64s(numbers []int32) []int64 {
	return Map(numbers, func(n int32) int64 { return int64(n) })
}

// SQLite takes a list as a JSON array, for json_each.

func Int32sToText(numbers []int32) string      { return toArray(numbers) }
func Int64sToText(numbers []int64) string      { return toArray(numbers) }
func TextsToText(texts []string) string        { return toArray(texts) }
func IDFilterToText(ids query.IDFilter) string { return IDsToText(ids) }

func IDsToText(ids []storage.ID) string {
	return toArray(Map(ids, func(id storage.ID) string { return hex.EncodeToString(id[:]) }))
}

func toArray[T int32 | int64 | string](values []T) string {
	if len(values) == 0 {
		return "[]"
	}
	text, _ := json.Marshal(values) // cannot fail on these types
	return string(text)
}
