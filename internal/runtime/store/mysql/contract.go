package mysql

import (
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
)

// These are the methods that only some engines have.
var (
	_ contract.MySQL      = (*Store)(nil)
	_ contract.RecentKeys = Keys[transaction]{}
)
