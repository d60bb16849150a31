// Package inboxstore has the types that a wrapper of a generated store needs to replace the method
// InTx, which runs each transaction of a consumer. To run code inside those transactions, the
// store's method Use is simpler.
package inboxstore

import "github.com/outboxgen/outboxgen/internal/store/inboxstore"

// InTxParams describes a transaction of type Tx, and has the function to run in it.
type InTxParams[Tx any] = inboxstore.InTxParams[Tx]

// InTxResult is the result of InTx.
type InTxResult = inboxstore.InTxResult

// Handler is the same type as inbox.Handler.
type Handler = inboxstore.Handler

// Config is the same type as inbox.Config.
type Config = inboxstore.Config
