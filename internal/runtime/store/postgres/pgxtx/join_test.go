package pgxtx

import (
	"math"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

func TestArgumentsThatSkipTheCheckCanBeEncoded(t *testing.T) {
	t.Parallel()
	oids := []uint32{
		pgtype.TextOID, pgtype.UUIDOID, pgtype.Int4OID, pgtype.Int8OID, pgtype.TimestamptzOID,
	}
	values := []any{
		"", "\xff\x00", uuid.Nil, uuid.Max, pgtype.UUID{}, int64(math.MinInt64),
		time.Time{}, time.Unix(math.MaxInt64/2, 0),
	}
	for _, value := range values {
		fits := 0
		for _, oid := range oids {
			statement := &pgconn.StatementDescription{ParamOIDs: []uint32{oid}}
			if !fitPlainly(statement, []any{value}) {
				continue
			}
			fits++
			var builder pgx.ExtendedQueryBuilder
			if err := builder.Build(pgtype.NewMap(), statement, []any{value}); err != nil {
				t.Errorf("%T skips the check for type %d, but pgx says: %v", value, oid, err)
			}
		}
		if fits != 1 {
			t.Errorf("%T skips the check for %d types, want 1", value, fits)
		}
	}
}
