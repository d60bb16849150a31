// Package queries has the SQL for MySQL and MariaDB, and the functions that are generated from it.
package queries
