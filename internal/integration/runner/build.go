package main

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
)

// raceFlags leave out SQLite, which is C translated to Go, and ten times slower when instrumented.
// Its callers are still checked.
var raceFlags = []string{
	"-race",
	"-gcflags=modernc.org/sqlite/lib=-race=false",
	"-gcflags=modernc.org/libc=-race=false",
	"-gcflags=github.com/ncruces/go-sqlite3-wasm/...=-race=false",
}

// buildBinaries builds the test binaries below dir, and sets their paths. It also builds
// test2json, which converts their output, and returns that program's path.
func buildBinaries(ctx context.Context, dir, tags string, binaries []*binary) (string, error) {
	for i, batch := range batchesOf(binaries) {
		out := filepath.Join(dir, fmt.Sprint(i))
		args := []string{"test", "-c", "-vet=off", "-tags", tags, "-o", out + "/"} // make lint vets
		if batch[0].race {
			args = append(args, raceFlags...)
		}
		for _, b := range batch {
			b.path = filepath.Join(out, b.fileName())
			args = append(args, b.pkg.ImportPath)
		}
		if err := runCommand(ctx, "go", args...); err != nil {
			return "", err
		}
	}

	converter := filepath.Join(dir, "test2json")
	return converter, runCommand(ctx, "go", "build", "-o", converter, "cmd/test2json")
}

// fileName returns the name that the go command gives the binary.
func (b *binary) fileName() string { return path.Base(b.pkg.ImportPath) + ".test" }

// batchesOf groups the binaries that one go command can build: they have the same flags, and
// different names.
func batchesOf(binaries []*binary) (batches [][]*binary) {
	for _, b := range binaries {
		i := slices.IndexFunc(batches, func(batch []*binary) bool {
			return !slices.ContainsFunc(batch, func(other *binary) bool {
				return other.race != b.race || other.fileName() == b.fileName()
			})
		})
		if i < 0 {
			i = len(batches)
			batches = append(batches, nil)
		}
		batches[i] = append(batches[i], b)
	}
	return batches
}
