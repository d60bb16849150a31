package mysql

import (
	"cmp"
	"math"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/outboxdb"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func toOptionalLimit(n int) int64         { return int64(cmp.Or(n, math.MaxInt)) }
func toNullText(s string) string          { return s }
func fromNullText(s string) string        { return s }
func toList[T any](values []T) []T        { return values }
func toIDs(ids []outbox.ID) [][]byte      { return adapter.Map(ids, toID) }
func toIDFilter(ids []outbox.ID) [][]byte { return toIDs(ids) }

func toJSON(text []byte) *string {
	if len(text) == 0 {
		return nil
	}
	s := string(text)
	return &s
}

func claimedPayload(r *outboxdb.ClaimJobsRow) (payload []byte, size int64) {
	return r.Payload, int64(r.Size)
}

// anyText and literalText are the wildcard and the escapes of LIKE. The queries choose ! as the
// escape character, because the default one depends on sql_mode.
const anyText = "%"

var literalText = strings.NewReplacer("!", "!!", "%", "!%", "_", "!_")
