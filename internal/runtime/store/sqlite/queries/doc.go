// Package queries has the SQL for SQLite, and the functions that are generated from it.
package queries
