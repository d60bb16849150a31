package console

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
)

// maxListed is the largest count whose rows are identified individually.
const maxListed = 5000

// count identifies the rows that a user was shown. It travels in the confirmation form, so any
// replica can apply it. It needs no signature, as it can only narrow a writer's selection.
type count struct {
	Nonce  string
	At     time.Time // from which the filter's ages were measured
	Rows   int
	Marks  []byte // a mark for each row, if there are at most maxListed
	Digest []byte // of all the rows
}

// mark is a short hash of a row.
type mark [8]byte

var errChanged = problem{http.StatusConflict, "The selection has changed",
	"The selection has changed since it was counted."}

func markOf(row operation.Row) mark { return mark(digest([]operation.Row{row})) }

func digest(rows []operation.Row) []byte {
	hash, data := sha256.New(), []byte{}
	for _, row := range rows {
		data = binary.AppendVarint(append(data[:0], row.Event[:]...), row.Seq)
		hash.Write(binary.AppendVarint(data, row.Revision))
	}
	return hash.Sum(nil)
}

func newCount(rows []operation.Row, at time.Time) count {
	c := count{Nonce: rand.Text(), At: at, Rows: len(rows), Digest: digest(rows)}
	if len(rows) <= maxListed {
		for _, row := range rows {
			m := markOf(row)
			c.Marks = append(c.Marks, m[:]...)
		}
	}
	return c
}

func parseCount(text string) (c count, err error) {
	if json.Unmarshal([]byte(text), &c) != nil || c.Rows < 1 ||
		c.Rows <= maxListed && len(c.Marks) != c.Rows*len(mark{}) {
		return c, invalid("The count is missing or damaged. Start again from the list.")
	}
	return c, nil
}

// counted returns those of the currently matching rows that were counted. New rows come last in a
// list, so a large count is valid as long as its first rows are unchanged.
func (c count) counted(rows []operation.Row) ([]operation.Row, error) {
	if c.Rows > maxListed {
		rows, _ = first(rows, c.Rows)
		if !bytes.Equal(digest(rows), c.Digest) {
			return nil, errChanged
		}
		return rows, nil
	}
	marks := map[mark]bool{}
	for m := range slices.Chunk(c.Marks, len(mark{})) {
		marks[mark(m)] = true
	}
	return slices.DeleteFunc(rows, func(row operation.Row) bool { return !marks[markOf(row)] }), nil
}
