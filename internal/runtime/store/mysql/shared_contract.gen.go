// Code generated from ../postgres/shared_contract.go. DO NOT EDIT.

package mysql

import (
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
)

// The compiler checks here that each part has all the methods that the runtime asks of it.
var (
	_ contract.Outbox             = (*Outbox[transaction])(nil)
	_ contract.Inbox[transaction] = Inbox[transaction]{}
	_ contract.Jobs               = Jobs[transaction]{}
	_ contract.Keys[transaction]  = Keys[transaction]{}
	_ erasestore.Source           = Eraser[transaction]{}
)
