package postgres

import (
	"github.com/outboxgen/outboxgen/internal/store/storage"
	"github.com/outboxgen/outboxgen/runtime/internal/contract"
	"github.com/outboxgen/outboxgen/runtime/internal/handlertx"
)

// These are the methods that only some engines have.
var (
	_ contract.Postgres    = (*Store)(nil)
	_ contract.RecentKeys  = Keys[transaction]{}
	_ storage.CaptureStore = Capture[transaction]{}
	_ handlertx.Pinner     = jobQueries{}
)
