// Package reconcile finds business rows that have no event, such as rows written by a script that
// bypassed the outbox. Declare the tables to check with the catalogue key reconcile.
//
// The names that only generated code calls are outside the compatibility promise.
package reconcile
