// Package store holds the SQL of the three engines for the generator, and is the parent of all the
// store's code. docs/internals/architecture.md draws the tree, and says how to add a query.
package store

import "embed"

//go:generate go -C ../../../gen/internal/querygen run .

// Queries has the templates of each engine's queries, as ENGINE/queries/FILE.sql.tmpl.
//
//go:embed */queries/*.sql.tmpl
var Queries embed.FS
