// Package db holds the shop's SQL: its goose migrations, including generated ones, and its sqlc
// queries.
package db

import (
	"embed"
	"io/fs"
)

//go:embed migrations/*.sql
var files embed.FS

// Migrations returns the directory of migrations.
func Migrations() fs.FS {
	migrations, err := fs.Sub(files, "migrations")
	if err != nil {
		panic(err) // the name is valid
	}
	return migrations
}
