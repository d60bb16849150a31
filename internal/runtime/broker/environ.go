package broker

import (
	"os"
	"slices"
	"strings"
)

// This file finds misspelt environment variables.

const prefix = "OUTBOXGEN_"

// UnknownVariables returns a warning for each OUTBOXGEN_ variable that is not among known. Warnings
// never contain values. The test helpers' variables are exempt.
func UnknownVariables(known []string) (warnings []string) {
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if !strings.HasPrefix(name, prefix) || strings.HasPrefix(name, prefix+"TEST_") ||
			slices.Contains(known, name) {
			continue
		}
		warning := "the variable " + name + " is not a setting of this program"
		if near := nearest(name, known); near != "" {
			warning += "; did you mean " + near + "?"
		}
		warnings = append(warnings, warning)
	}
	slices.Sort(warnings)
	return warnings
}

// nearest returns the closest name within three edits, apart from the prefix, or "".
func nearest(name string, known []string) (best string) {
	name, limit := strings.ToUpper(strings.TrimPrefix(name, prefix)), 4
	for _, candidate := range known {
		if d := distance(name, strings.TrimPrefix(candidate, prefix)); d < limit {
			best, limit = candidate, d
		}
	}
	return best
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		replace := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				replace++
			}
			replace, row[j+1] = row[j+1], min(replace, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
