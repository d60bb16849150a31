package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// didYouMean returns a suggestion to append to an error about an unknown name, or "". It prefers a
// known name that starts with name, and otherwise takes the most similar one.
func didYouMean(name string, known []string) string {
	best := diag.Nearest(name, known)
	if i := slices.IndexFunc(known, func(k string) bool {
		return len(name) > 2 && strings.HasPrefix(k, name)
	}); i >= 0 {
		best = known[i]
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %q?", best)
}

// keysOf returns a map's keys, sorted.
func keysOf[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
