// Package inboxstore has the parameters of a generated store's methods for consumers. A wrapper of
// the store needs them to replace InTx, and an operator's tool to manage dead messages.
package inboxstore

import (
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// InTxParams describes a transaction of type Tx, and has the function to run in it.
type InTxParams[Tx any] struct {
	// Run does the transaction's work. The transaction commits if Run returns nil.
	Run func(tx Tx) error
	// Options describe the transaction. A wrapper of the store must pass them on.
	Options storage.TxOptions
}

// InTxResult is the result of InTx.
type InTxResult struct{}
