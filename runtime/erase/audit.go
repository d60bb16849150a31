package erase

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/scrub"
	"github.com/outboxgen/outboxgen/internal/runtime/store/erasestore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// subjectTerm starts the selection of an erasure's entry.
const subjectTerm = "subject="

// beginEntry records the erasure before it changes anything.
func (e *eraser) beginEntry(ctx context.Context) (err error) {
	e.entry = eventstore.Action{
		Actor: eventstore.Text(cmp.Or(e.Actor, "service")), Reason: eventstore.Text(e.Reason),
		Command: "erase", Selection: subjectTerm + e.Subject,
	}
	if e.Tenant != "" {
		e.entry.Selection += " tenant=" + eventstore.Text(e.Tenant)
	}
	if e.entry.ID, err = uuid.NewV7(); err != nil {
		return err
	}
	return e.db.RecordAction(ctx, e.entry)
}

// finishEntry adds the counts, even if ctx has ended.
func (e *eraser) finishEntry(ctx context.Context, failure error) error {
	if failure != nil && e.tx != nil { // the entry is rolled back
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	for _, table := range slices.Sorted(maps.Keys(e.report.Erased)) {
		e.entry.Selection += fmt.Sprintf(" %s=%d", table, e.report.Erased[table])
	}
	if failure != nil {
		e.entry.Selection += " interrupted"
	} else {
		e.entry.Selection += fmt.Sprintf(" remaining=%d", e.report.Remaining)
	}
	e.entry.Events = e.report.Total()
	if err := e.db.RecordAction(ctx, e.entry); err != nil {
		return err
	}
	return e.db.RewriteAction(ctx, e.entry)
}

// Shorter values would match ordinary words, and longer ones are not typed by operators.
const (
	minValueBytes = 4
	maxValueBytes = 256
	maxValues     = 10_000
	// minDistinctBytes is the length from which a value is masked in an entry that does not name
	// the subject.
	minDistinctBytes = 8
)

// addValues appends the texts in a row's pii fields for which the log has not been searched yet.
func (e *eraser) addValues(values []string, r *candidate, t *erasestore.Type) []string {
	if e.values == nil || len(e.values) > maxValues {
		e.values = map[string]bool{}
	}
	for i, data := range [][]byte{r.Payload, r.Result} {
		public := map[string]bool{e.Subject: true}
		schema := scrub.Schema{Public: [][]string{t.Public, t.PublicResult}[i]}
		eachText(schema.Redact(data), func(text string) { public[text] = true })
		eachText(data, func(text string) {
			if !public[text] && !e.values[text] && len(values) < maxValues &&
				len(text) >= minValueBytes && len(text) <= maxValueBytes {
				e.values[text], values = true, append(values, text)
			}
		})
	}
	return values
}

// eachText calls f with the strings and numbers in a JSON document.
func eachText(data []byte, f func(string)) {
	var visit func(any)
	visit = func(value any) {
		switch value := value.(type) {
		case string:
			f(value)
		case json.Number:
			f(value.String())
		case []any:
			for _, element := range value {
				visit(element)
			}
		case map[string]any:
			for _, member := range value {
				visit(member)
			}
		}
	}
	var document any
	decoder := json.NewDecoder(bytes.NewReader(data))
	if decoder.UseNumber(); decoder.Decode(&document) == nil {
		visit(document)
	}
}

// maskSearchTerms removes the search terms that older releases recorded. The rows that a term
// selected may be gone, so the erasure cannot tell whose data it is.
func (e *eraser) maskSearchTerms(ctx context.Context) error {
	return e.rewriteLog(ctx, func(a eventstore.Action) eventstore.Action {
		masked := operation.MaskSelection(a.Selection)
		if masked != a.Selection && !strings.HasPrefix(a.Selection, subjectTerm) {
			a.Selection = masked
			e.report.SearchTerms++
		}
		return a
	})
}

// cleanLog masks personal values in the reasons of the audit log.
func (e *eraser) cleanLog(ctx context.Context, values []string) error {
	if len(values) == 0 {
		return nil
	}
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) })
	e.entry.Reason = maskWords(e.entry.Reason, values, true)
	return e.rewriteLog(ctx, func(a eventstore.Action) eventstore.Action {
		named := e.subject.occursInText([]byte(a.Reason)) ||
			strings.HasPrefix(a.Selection+" ", subjectTerm+e.Subject+" ")
		masked := maskWords(a.Reason, values, named)
		if masked != a.Reason && a.ID != e.entry.ID { // finishEntry rewrites this erasure's entry
			a.Reason, e.cleaned[a.ID] = masked, true
			e.report.Erased[string(erasestore.Actions)] = len(e.cleaned)
		}
		return a
	})
}

// maskWords masks the values that occur in text as whole words, in any case. It skips short
// values unless short is set.
func maskWords(text string, values []string, short bool) string {
	parts := strings.Split(text, scrub.Hidden) // a value may be a part of the mask
	for n, part := range parts {
		folded, origins := foldCase(part)
		for v, value := range values {
			if len(value) < minDistinctBytes && !short {
				continue
			}
			word := lower([]byte(scrub.FoldUnicode(value)))
			if len(word) == 0 {
				continue
			}
			if i := indexWord(folded, word); i >= 0 && origins[i] < origins[i+len(word)] {
				masked := part[:origins[i]] + scrub.Hidden + part[origins[i+len(word)]:]
				parts[n] = maskWords(masked, values[v:], short)
				break
			}
		}
	}
	return strings.Join(parts, scrub.Hidden)
}

// foldCase returns text in one case, which can change its length. For each byte of the result, and
// for its end, origins has the position in text.
func foldCase(text string) (folded []byte, origins []int) {
	for at, r := range text {
		folded = append(folded, scrub.FoldUnicode(string(r))...)
		for len(origins) < len(folded) {
			origins = append(origins, at)
		}
	}
	return lower(folded), append(origins, len(text))
}

// rewriteLog calls edit with every entry of the audit log, and stores those that it changes.
func (e *eraser) rewriteLog(
	ctx context.Context, edit func(eventstore.Action) eventstore.Action,
) error {
	for after := (storage.ID{}); ; {
		page, err := e.db.Actions(ctx, after, pageRows)
		for i := 0; i < len(page) && err == nil; i++ {
			if edited := edit(page[i]); edited != page[i] && !e.DryRun {
				err = e.db.RewriteAction(ctx, edited)
			}
			after = page[i].ID
		}
		if err != nil || len(page) < pageRows {
			return err
		}
	}
}
