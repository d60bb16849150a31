// Package diag defines the compiler's diagnostics, their rules and their output formats.
//
// The package is part of the generator, and is outside the compatibility promise.
package diag

// Pos is a place in a file. Line and Column start at 1. Column and End count runes; End is
// exclusive, and 0 if only the start is known.
type Pos struct {
	File   string
	Line   int
	Column int
	End    int
}
