package pgxtx

import (
	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/runtime/internal/enclosing"
)

func init() { enclosing.RecordingPgxTx = struct{ pgx.Tx }{} }
