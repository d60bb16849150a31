package mysql

import (
	"github.com/outboxgen/outboxgen/runtime/internal/contract"
)

// These are the methods that only some engines have.
var (
	_ contract.MySQL      = (*Store)(nil)
	_ contract.RecentKeys = Keys[transaction]{}
)
