// Package reconcilestore has the values that package reconcile exchanges with a store.
package reconcilestore

import (
	"context"
	"time"
)

// Page holds the parameters of Source.ReconcileRows.
type Page struct {
	Query string
	// From and To limit the rows' times, inclusively. A store may return other rows too.
	From, To time.Time
	After    Row // the last row of the previous page; zero for the first page
	Limit    int
}

// Row holds the key and since columns of a business row, as the driver returns them.
type Row struct{ Key, Since any }

// Source runs the query of a rule. sqlc cannot compile that query, because it does not know the
// service's own tables.
type Source interface {
	ReconcileRows(context.Context, Page) ([]Row, error)
}
