package sizing

import (
	"context"
	"math"
	"slices"
)

// firstReadBytes limits the payloads in the first read of a page, which cannot be made smaller.
const firstReadBytes = ReadBytes / 16

// Page returns a page of a list with all of its payloads, and whether more rows may follow. The
// page has at most limit rows, and fewer if their payloads exceed ReadBytes or fail to arrive.
//
// The function read returns the page's first rows, without the payloads that exceed maxPayload.
// The function size returns the bytes of a row's payload that were read, and those left out.
func Page[R any](
	ctx context.Context, limit int,
	read func(limit, maxPayload int) ([]R, error), size func(R) (present, omitted int),
) (_ []R, more bool, _ error) {
	listed, err := read(limit, max(1, firstReadBytes/limit))
	isIncomplete := slices.ContainsFunc(listed, func(row R) bool {
		_, omitted := size(row)
		return omitted > 0
	})
	if err != nil || !isIncomplete {
		return listed, len(listed) == limit, err
	}

	fitting := Fit(listed, ReadBytes, func(row R) int {
		present, omitted := size(row)
		return present + omitted
	})
	for sizes := new(Sizing); ; sizes.Ended(err) {
		var rows []R
		n := sizes.Share(fitting)
		rows, err = read(n, math.MaxInt)
		if err == nil || n == 1 || ctx.Err() != nil {
			return rows, len(rows) == n && (n < len(listed) || n == limit), err
		}
	}
}
