package outboxtest_test

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/storesuite"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

type memTx struct{ *outboxtest.MemTx }

func (tx memTx) Commit(context.Context) error   { return tx.MemTx.Commit() }
func (tx memTx) Rollback(context.Context) error { return tx.MemTx.Rollback() }

func TestMemStore(t *testing.T) {
	storesuite.TestStore(t, openMemStore)
	storesuite.TestStorePolicies(t, openMemStore)
	storesuite.TestOperator(t, openMemStore)
	storesuite.TestStoreOverlap(t, openMemStore)
}

func openMemStore(*testing.T) storesuite.Harness {
	store := outboxtest.NewMemStore(storesuite.Shards)
	return storesuite.Harness{
		Store: store,
		Begin: func(context.Context) (storesuite.Tx, error) { return memTx{store.Begin()}, nil },
	}
}
