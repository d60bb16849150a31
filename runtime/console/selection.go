package console

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// selection selects the rows of a list, and those of its actions. It adds the conditions that
// depend on the catalogue, which the database can therefore apply only in part.
type selection struct {
	operation.Selection
	like       string  // the pattern of a group of failures
	isBlocking bool    // only the rows for which later work of their key waits
	seqs       []int64 // only these rows, since several can share an id
}

// selectionOf selects exactly the given rows.
func selectionOf(rows []operation.Row) (s selection) {
	for _, row := range rows {
		s.IDs, s.seqs = append(s.IDs, row.Event), append(s.seqs, row.Seq)
	}
	return s
}

// stored returns the conditions that the database applies. For a group of failures, those include
// its whole pattern. The database lets a gap in the pattern stand for any text, so has also checks
// that the gaps hold only values, such as numbers. Otherwise groups would overlap.
func (s selection) stored() operation.Selection {
	s.ErrorParts = fixedParts(s.like)
	return s.Selection
}

// isRefined reports whether the database may return rows that the selection lacks.
func (s selection) isRefined() bool { return s.like != "" || s.isBlocking || s.seqs != nil }

// has reports whether a row that the database has returned is selected.
func (s selection) has(v record) bool {
	switch {
	case s.seqs != nil && !slices.Contains(s.seqs, v.Seq):
		return false
	case s.isBlocking && !v.Blocking:
		return false
	}
	return s.like == "" || patternOf(v.publicError) == s.like
}

// String describes the selection for the audit log. It is "" if everything is selected.
func (s selection) String() string {
	text := s.Selection.String()
	if s.isBlocking {
		text += " blocking=yes"
	}
	if s.like != "" {
		text += fmt.Sprintf(" like=%q", s.like)
	}
	return strings.TrimSpace(text)
}

// window is the part of a list to read.
type window struct {
	after    eventstore.PageEnd
	limit    int
	payloads bool
	// maxPayload, if it is positive, leaves out the payloads that have more bytes.
	maxPayload int
	// omitsCopies saves the search for the events' copies, which first counts many events.
	omitsCopies bool
}

// scanSize is how many rows are read at a time if many must be examined.
const scanSize = 1000

// read returns rows of a list. It returns fewer than w.limit only at the end of the selection.
func (r *request) read(ctx context.Context, l *list, s selection, w window) ([]record, error) {
	want := w.limit
	if s.isRefined() && !w.payloads {
		w.limit = scanSize
	}

	var rows []record
	err := r.visit(ctx, l, s, w, func(v record) bool {
		rows = append(rows, v)
		return len(rows) < want
	})
	return rows, err
}

// visit calls f with each selected row after w.after, until f returns false. It reads w.limit rows
// at a time.
func (r *request) visit(
	ctx context.Context, l *list, s selection, w window, f func(record) (more bool),
) error {
	for {
		page, err := r.readStored(ctx, l, s.stored(), w)
		if err != nil {
			return err
		}
		for _, v := range page {
			if s.has(v) && !f(v) {
				return nil
			}
		}
		if len(page) < w.limit {
			return nil
		}
		w.after = page[len(page)-1].position()
	}
}
