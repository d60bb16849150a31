package multistore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// This file reads and writes the names of the stores that a service has used and not
// retired. Each store keeps a copy in its table outbox_store_list.

// NameList is one store's copy of the names.
type NameList struct {
	Names []string // nil if the store has no copy
	// Since is the Unix time at which the first process that contributed to Names started. It tells
	// a copy that has lost track of the earlier names from one that continues them.
	Since int64
	Age   time.Duration // by the database's clock; Save ignores it
}

var errOlderStore = errors.New("the generated code cannot keep the list of stores")

// ReadNames returns the copy of a generated store.
func ReadNames(ctx context.Context, store *parts.Store) (l NameList, err error) {
	k := store.StoreList
	if k == nil {
		return l, withAdvice(errOlderStore)
	}
	l.Names, l.Since, l.Age, err = k.ReadStoreList(ctx)
	return l, withAdvice(err)
}

// SaveNames replaces the copy of a generated store.
func SaveNames(ctx context.Context, store *parts.Store, l NameList) error {
	k := store.StoreList
	if k == nil {
		return withAdvice(errOlderStore)
	}
	return withAdvice(k.SaveStoreList(ctx, l.Names, l.Since))
}

func withAdvice(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w (to notice a store that leaves the list during a restart, the service "+
		"needs current generated code, the migration stores_1 and rights on outbox_store_list)",
		err)
}
