package pgxtx

import (
	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
)

func init() { enclosing.RecordingPgxTx = struct{ pgx.Tx }{} }
