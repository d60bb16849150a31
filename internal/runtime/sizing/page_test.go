package sizing

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type row struct{ number, present, omitted int }

// TestPagesCoverAListWithinTheLimit also has reads fail that return more than some rows' payloads.
func TestPagesCoverAListWithinTheLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{0, 100, 100_000, megabyte, 2 * ReadBytes})
		sizes := rapid.SliceOf(size).Draw(t, "sizes")
		limit := rapid.IntRange(1, 10).Draw(t, "limit")
		linkBytes := rapid.IntRange(firstReadBytes, ReadBytes).Draw(t, "linkBytes")

		var got []int
		read := func(limit, maxPayload int) (rows []row, _ error) {
			bytes := 0
			for n := len(got); n < min(len(sizes), len(got)+limit); n++ {
				r := row{number: n, omitted: sizes[n]}
				if sizes[n] <= maxPayload {
					r = row{number: n, present: sizes[n]}
				}
				rows, bytes = append(rows, r), bytes+r.present
			}

			switch {
			case len(rows) > 1 && bytes > ReadBytes:
				t.Fatalf("a read of %d rows has %d bytes", len(rows), bytes)
			case len(rows) > 1 && bytes > linkBytes:
				return nil, errTooLarge
			}
			return rows, nil
		}

		for more := true; more; {
			page, hasMore, err := Page(t.Context(), limit, read,
				func(r row) (int, int) { return r.present, r.omitted })
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range page {
				got = append(got, r.present)
			}
			more = hasMore
		}
		if !slices.Equal(got, sizes) {
			t.Fatalf("got payloads of %v bytes, want %v", got, sizes)
		}
	})
}
