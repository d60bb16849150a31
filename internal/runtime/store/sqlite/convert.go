package sqlite

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/sqlite/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// The conversions between runtime values and the types that sqlc uses for SQLite.

func toOptionalLimit(n int) int64       { return int64(cmp.Or(n, -1)) }
func toJSON(text []byte) *string        { return toNullText(string(text)) }
func toIDFilter(ids []outbox.ID) string { return toIDs(ids) }

func toNullText(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func fromNullText(s *string) string { return string(fromJSON(s)) }

func toIDs(ids []outbox.ID) string {
	return toList(adapter.Map(ids, func(id outbox.ID) string { return hex.EncodeToString(id[:]) }))
}

// toList returns a JSON array, for json_each.
func toList[T int32 | int64 | string](values []T) string {
	if len(values) == 0 {
		return "[]"
	}
	text, _ := json.Marshal(values) // cannot fail on these types
	return string(text)
}

type queries = outboxdb.Queries

func (s *Store) queriesOn(db outboxdb.DBTX) *queries {
	return outboxdb.New(adapter.PreparedSQLite(db), s.sql)
}

// claimedPayload reads two columns that sqlc cannot name in a RETURNING clause.
func claimedPayload(r *outboxdb.ClaimJobsRow) (payload []byte, size int64) {
	return r.Column1, r.Column2
}

var listOwn = listVisible

// anyText and literalText are the wildcard and the escapes of GLOB. SQLite's LIKE ignores case.
const anyText = "*"

var literalText = strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]")
