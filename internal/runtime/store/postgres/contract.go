package postgres

import (
	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// These are the methods that only some engines have.
var (
	_ contract.Postgres    = (*Store)(nil)
	_ contract.RecentKeys  = Keys[transaction]{}
	_ storage.CaptureStore = Capture[transaction]{}
	_ handlertx.Pinner     = jobQueries{}
)
