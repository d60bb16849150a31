package postgres

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// pageRange returns the bounds of a range of PostgreSQL row addresses that has room for at least a
// number of inbox records, and the cursor of the next range. The zero cursor is the table's start.
func pageRange(cursor storage.ID, records int) (first, end string, next storage.ID) {
	const recordsPerPage = 40 // with the longest consumer name
	from := binary.BigEndian.Uint32(cursor[:])
	to := uint32(min(math.MaxUint32, uint64(from)+uint64(max(1, records/recordsPerPage))))
	binary.BigEndian.PutUint32(next[:], to)
	return fmt.Sprintf("(%d,0)", from), fmt.Sprintf("(%d,0)", to), next
}

// randomPage returns the cursor of any of a table's pages.
func randomPage(pages int64) (cursor storage.ID) {
	binary.BigEndian.PutUint32(cursor[:], uint32(rand.Int64N(max(1, pages))))
	return cursor
}
