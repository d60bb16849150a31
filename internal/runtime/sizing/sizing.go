// Package sizing keeps the reads of payloads within a limit in bytes, and makes requests smaller
// while they fail.
//
// A statement that selects work returns only the small payloads, and the sizes of the others. Its
// result is therefore small whatever the tables hold, and a poll can ask for no payloads at all. A
// [Loader] fetches the other payloads once their work is about to run, and [Page] does so for a
// list.
package sizing

import "sync"

// ReadBytes is how many bytes of payloads one statement fetches. A larger payload is fetched alone.
const ReadBytes = 4 << 20

// Sizing makes requests smaller after failures, since a large request may never succeed: it may
// exceed a statement_timeout, or the network may be slow. Each failure halves the size. After a
// number of successes it doubles again; that number grows each time a larger size has failed.
//
// The zero value has the full size. A Sizing is safe for concurrent use.
type Sizing struct {
	mu        sync.Mutex
	halvings  int
	successes int  // in a row, at this size
	grown     bool // the size was reached by doubling
	failed    int  // how many times a doubled size has failed
}

const (
	// MaxHalvings is enough to reduce any request to a single row.
	MaxHalvings      = 20
	growthSuccesses  = 16
	maxGrowthsFailed = 6 // about a thousand successes
)

// Ended notes the result of a request.
func (z *Sizing) Ended(err error) {
	z.mu.Lock()
	defer z.mu.Unlock()

	if err != nil {
		if z.grown {
			z.failed = min(z.failed+1, maxGrowthsFailed)
		}
		z.halvings, z.successes, z.grown = min(z.halvings+1, MaxHalvings), 0, false
		return
	}

	z.successes++
	if z.successes < growthSuccesses<<z.failed {
		return
	}
	z.successes = 0
	if z.grown = z.halvings > 0; z.grown {
		z.halvings--
	} else {
		z.failed = 0
	}
}

// Halvings returns how many times the full size is halved at present.
func (z *Sizing) Halvings() int {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.halvings
}

// Share returns n, reduced to the present size, but at least 1.
func (z *Sizing) Share(n int) int { return max(1, n>>z.Halvings()) }

// Fit returns how many of the first rows fit into maxBytes together. The first row always fits.
func Fit[R any](rows []R, maxBytes int, size func(R) int) int {
	bytes := 0
	for n, row := range rows {
		bytes += size(row)
		if bytes > maxBytes && n > 0 {
			return n
		}
	}
	return len(rows)
}
