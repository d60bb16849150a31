package baseline

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/gen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// Comparison is the result of comparing a catalogue with its baseline.
type Comparison struct {
	Catalogue *catalogue.Catalogue // nil if the catalogue has errors
	base      *Release             // nil if the baseline has no catalogue
	Changes   []compat.Change
	List      diag.List // the catalogue's errors, or else the broken rules and bad exceptions
	Sources   map[string][]byte
}

// Compare compares the catalogue with an earlier state of it.
func (b *Branch) Compare(
	ctx context.Context, text *catalogue.Text, against string,
) (Comparison, error) {
	result := Comparison{Sources: text.Files}
	c, mistakes := text.Parse()
	if c == nil {
		result.List = mistakes
		return result, nil
	}
	result.Catalogue = c
	old, err := b.Find(ctx, against, c.Service)
	if err != nil {
		return Comparison{}, err
	}
	if old == nil {
		fmt.Fprintf(b.Warnings, "outboxgen: %s has no catalogue for %s; nothing to compare "+
			"with\n", against, c.Service)
		return result, nil
	}
	result.base = old
	if b.UsesMergeBase {
		if old, err = b.mergeBaseOf(ctx, old, against, c.Service); err != nil {
			return Comparison{}, err
		}
	}
	c.KeepRemoved(old.Model.Definitions())
	next := lock.Normalise(c)
	if b.Services != nil {
		b.Services.NoteDeprecations(old.Model)
	}
	result.Changes = compat.Compare(old.Model, next)
	if b.Services != nil {
		b.Services.AllowPreparedMoves(result.Changes, old.Model, next)
		compat.NameConsumers(result.Changes, old.Model, next,
			b.Services.Consumers(old.Model, c.Service))
	}
	if old.text != nil {
		result.Changes = append(result.Changes, gen.ImportChanges(old.text, text)...)
	}
	if locked, err := b.Find(ctx, "", c.Service); err == nil {
		result.Changes = append(compat.Migrations(old.migrations, locked.migrations),
			result.Changes...)
	}
	suggestExceptions(result.Changes)
	if !b.UsesMergeBase {
		b.markBehind(ctx, result, against)
	}
	compat.Since(old.Model, result.Changes)
	for _, d := range compat.Accept(result.Changes, c.Exceptions, time.Now()) {
		// Without --against, the baseline is the lock. It already includes any accepted change that
		// has been generated, so the exception for that change would look unused.
		if against != "" || d.Rule != diag.ExceptionUnused {
			result.List.Add(d)
		}
	}
	result.List.Add(compat.Diagnose(result.Changes, old.text, text)...)
	if old.text != nil {
		maps.Copy(result.Sources, old.text.Files)
	}
	return result, nil
}

// suggestExceptions spells out the exception in each help that advises one. It also adds one to the
// help of each change that breaks only Go code. The comparison cannot see whether that code has
// been updated, so following the usual advice alone would never make the command pass.
func suggestExceptions(changes []compat.Change) {
	const mention = "(breaking.allow)"
	for i, c := range changes {
		entry := fmt.Sprintf("breaking.allow: {rule: %s, subject: %q, reason: WHY}", c.Rule,
			c.Subject)
		switch {
		case !c.Breaking():
		case strings.Contains(c.Help, mention):
			changes[i].Help = strings.Replace(c.Help, mention, "to "+entry, 1)
		case c.Breaks == compat.Source:
			help := c.Help + "; to accept the change, add to " + entry
			changes[i].Help = strings.TrimPrefix(help, "; ")
		}
	}
}
