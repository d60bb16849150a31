package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

const forgetHelp = `
Forgets the events, jobs and tables that were generated on this branch and then taken out of the
catalogue FILE (default outbox.yaml), or out of any catalogue in DIR/... It deletes their migrations
and generates again. Whatever the base branch has or remembers is kept.

  outboxgen forget --against origin/main

Use it only if the drafts were never deployed. Roll their migrations back first in any database that
has run them.
`

func runForget(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "forget --against REVISION [FLAGS] [FILE]", forgetHelp)
	c := newCompile(env, f)
	against := f.String("against", "", "the base: a git `revision` or directory")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	if *against == "" {
		return exitFailed, errors.New("forget: name the base, as in --against origin/main")
	}
	return c.each(ctx, args, true, func(s *session) (int, error) { return s.forget(ctx, *against) })
}

func (s *session) forget(ctx context.Context, against string) (int, error) {
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}
	c, problems := text.Parse()
	if c == nil {
		return exitProblems, s.report(problems, text.Files)
	}
	base, err := s.earlier(ctx, against, c.Service)
	if err != nil {
		return exitFailed, err
	}
	if base != nil && base.lock == nil {
		return exitFailed, fmt.Errorf("%s has no %s to say what was released", against, lock.Name)
	}
	// Generating first updates the lock, and refuses migrations that hold the team's edits.
	first := *s.compile
	first.collected = new(diag.List) // The second run reports the same diagnostics.
	code, err := (&session{compile: &first, Dir: s.Dir}).write(ctx, nil)
	if code == exitOK {
		err = s.forgetDrafts(ctx, c, base)
	}
	if err != nil {
		return exitFailed, err
	}
	return s.write(ctx, nil)
}

// forgetDrafts deletes the drafts' migrations, and writes the lock without the drafts. If a deleted
// file also held steps that are still needed, the next generate writes it again with only those.
func (s *session) forgetDrafts(ctx context.Context, c *catalogue.Catalogue, base *release) error {
	locked, err := place{files: s.FS()}.lockOnly()
	if locked == nil {
		return err
	}
	l, before := locked.lock, slices.Clone(locked.migrations)
	drafts := append(removeDrafts(l, c, base), removeDraftMessages(l, c, base)...)
	plan := output.Plan{Lock: output.File{Path: lock.Name}}
	for _, m := range before {
		if !slices.Contains(l.Migrations, m) && !slices.Contains(plan.Stale, m.File) {
			plan.Stale = append(plan.Stale, m.File)
			if stem, ok := strings.CutSuffix(m.File, ".up.sql"); ok {
				plan.Stale = append(plan.Stale, stem+".down.sql")
			}
		}
	}
	if plan.Lock.Data, err = l.Encode(); err != nil {
		return err
	}
	changes, err := output.Compare(s.Dir, plan)
	if err != nil {
		return err
	}
	err = s.changeMigrations(c.Migrations, func() error { return changes.Apply(ctx, s.Dir) })
	if err != nil {
		return err
	}
	for _, draft := range drafts {
		fmt.Fprintln(s.progress(), "forgot", draft)
	}
	for _, name := range changes.Remove() {
		fmt.Fprintln(s.progress(), "removed", s.Display(name))
	}
	return nil
}

// removeDrafts removes from l what neither the catalogue nor the base knows, and describes each
// such draft. base is nil if the service is new.
func removeDrafts(l *lock.Lock, c *catalogue.Catalogue, base *release) []string {
	released := new(lock.Lock)
	if base != nil {
		released = base.lock
	}
	if released == nil {
		return nil // The base's history is unknown.
	}
	return append(removeDraftPayloads(l, released), removeDraftTables(l, released, c)...)
}

func removeDraftPayloads(l, released *lock.Lock) (drafts []string) {
	// An empty model that remembers the release has all its payloads in Removed: those that the
	// release declares, and those that it had already removed.
	var all lock.Model
	all.Remember(released.Model)
	names := released.FormerEventsOf(new(catalogue.Catalogue))
	described := map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(l.Model.Removed)) {
		if payload, ok := all.Removed[key]; ok {
			l.Model.Removed[key] = payload // A draft may have changed it.
			continue
		}
		delete(l.Model.Removed, key)
		if job, ok := strings.CutSuffix(key, ".args"); ok {
			drafts = append(drafts, "the job "+job)
		} else {
			name, _, _ := strings.Cut(key, "@")
			described[name] = true
			drafts = append(drafts, "the event "+key)
		}
	}
	isDraft := func(name string) bool { return !slices.Contains(names, name) }
	for _, name := range l.FormerEvents {
		if isDraft(name) && !described[name] {
			drafts = append(drafts, "the event "+name)
		}
	}
	l.FormerEvents = slices.DeleteFunc(l.FormerEvents, isDraft)
	return drafts
}

// removeDraftMessages resets the Protobuf schemas in l, so that the only removed parts that they
// keep or reserve are those that the base had. It describes each schema that it changes.
func removeDraftMessages(l *lock.Lock, c *catalogue.Catalogue, base *release) (drafts []string) {
	var released lock.Model
	if base != nil {
		released = base.model
		c.KeepRemoved(released.Definitions())
	}
	next := lock.Normalise(c)
	compat.NoteRemovals(released, next)
	for _, e := range c.Events {
		locked, removed := l.Model.Events[e.TypeName()], next.Events[e.TypeName()].RemovedMembers
		if locked.Definition != e.Schema.Definition || !maps.Equal(locked.RemovedMembers, removed) {
			locked.Definition, locked.RemovedMembers = e.Schema.Definition, removed
			l.Model.Events[e.TypeName()] = locked
			drafts = append(drafts, "removed parts of the schema of "+e.TypeName())
		}
	}
	return drafts
}

func removeDraftTables(l, released *lock.Lock, c *catalogue.Catalogue) (drafts []string) {
	// A file must stay if it holds a released step, or is the team's own.
	kept := map[string]bool{}
	for _, m := range l.Migrations {
		isFeature := func(other lock.Migration) bool { return other.Feature == m.Feature }
		if m.Baseline || slices.ContainsFunc(released.Migrations, isFeature) {
			kept[m.File] = true
		}
	}
	for _, feature := range catalogue.Features() {
		isFeature := func(m lock.Migration) bool { return m.Feature == feature }
		first := slices.IndexFunc(l.Migrations, isFeature)
		if first >= 0 && !c.Database.Has(feature) && !kept[l.Migrations[first].File] {
			l.Migrations = slices.DeleteFunc(l.Migrations, isFeature)
			drafts = append(drafts, "the tables for "+string(feature))
		}
	}
	return drafts
}
