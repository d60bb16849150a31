//go:build generate

// Package generate runs outboxgen for "go generate ./...". Its directory must sort after the
// generated packages, because go generate fails if a file that it has yet to read is removed.
package generate

//go:generate go tool outboxgen generate -C .. ./...
