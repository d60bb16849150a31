// Package reconcilestore has the values that package reconcile exchanges with a store, and with the
// operators' commands.
package reconcilestore

import "time"

// Page holds the parameters of reconcile.Store.ReconcileRows.
type Page struct {
	Query string
	// From and To limit the rows' times, inclusively. A store may return other rows too.
	From, To time.Time
	After    Row // the last row of the previous page; zero for the first page
	Limit    int
}

// Row holds the key and since columns of a business row, as the driver returns them.
type Row struct{ Key, Since any }

// Finding is a row without an event.
type Finding struct {
	Key   string // as an event's key
	Since time.Time
}

// Coverage describes the rows that a check examined.
type Coverage struct {
	From, To time.Time // the window, which the retention limits
	Rows     int
	Warning  string // why rows in the window may have been hidden, or ""
}
