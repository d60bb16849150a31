// Package inboxstore has the parameters of a generated store's methods for consumers. A wrapper of
// the store needs them to replace InTx, and an operator's tool to manage dead messages.
package inboxstore

import "github.com/outboxgen/outboxgen/internal/runtime/store/inboxstore"

// InTxParams describes a transaction of type Tx, and has the function to run in it.
type InTxParams[Tx any] = inboxstore.InTxParams[Tx]

// InTxResult is the result of InTx.
type InTxResult = inboxstore.InTxResult

// The parameters of the store's methods with the same names.
type (
	ListDeadMessagesParams    = inboxstore.ListDeadMessagesParams
	ReplayDeadMessagesParams  = inboxstore.ReplayDeadMessagesParams
	DiscardDeadMessagesParams = inboxstore.DiscardDeadMessagesParams
)

// Handler is the same type as inbox.Handler.
type Handler = inboxstore.Handler

// Config is the same type as inbox.Config.
type Config = inboxstore.Config
