package sqlite

import (
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
)

// These are the methods that only some engines have.
var _ contract.SQLite = (*Store)(nil)
