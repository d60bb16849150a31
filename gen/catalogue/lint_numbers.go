package catalogue

import (
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// countWords are the last words of field names that suggest a whole number.
var countWords = []string{"attempt", "count", "item", "number", "piece", "quantity", "version"}

// lintNumberTypes reports numeric fields that are likely to outgrow their type, because changing
// the type later breaks readers.
func (l *linter) lintNumberTypes() {
	l.forEachField(func(f *fieldDraft) {
		words := strings.Split(f.Name, "_")
		last := strings.TrimSuffix(words[len(words)-1], "s")
		switch scalar := innermost(f.Type).Scalar; {
		case scalar == Int32 && last == "id":
			l.list.Add(diag.New(diag.LintIntID, f.expr.pos, "%s is an int32, which may be too "+
				"small for ids",
				f.Name).WithHelp("use int64: changing it later breaks readers"))
		case scalar == Float64 && slices.Contains(countWords, last):
			l.list.Add(diag.New(diag.LintFloatCount, f.expr.pos,
				"%s looks like an integer, but is a float64", f.Name).
				WithHelp("use int64: changing it later breaks readers"))
		}
	})
}

// lintUniqueKeys reports keys that are different for every event, because such a key orders
// nothing.
func (l *linter) lintUniqueKeys() {
	for _, e := range l.eventDrafts {
		if len(e.Key) > 0 && e.Ordering != OrderingNone &&
			slices.Contains([]string{"event_id", "message_id"}, e.Key[len(e.Key)-1].Name) {
			l.list.Add(diag.New(diag.LintKeyEventID, e.keyWord.pos,
				"each event has a unique key, so no events are ordered").
				WithHelp("use the id of the entity, such as order_id, or remove the key"))
		}
	}
}

// forEachField calls f for every field of every struct and payload.
func (l *linter) forEachField(f func(*fieldDraft)) {
	for _, t := range l.typeDrafts {
		for _, field := range t.fieldDrafts {
			f(field)
		}
	}
	for _, e := range l.eventDrafts {
		for _, field := range e.fieldDrafts {
			f(field)
		}
	}
}
