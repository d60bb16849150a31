package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/migrate"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/remote"
)

const renumberHelp = `
Gives this branch's new migrations numbers after those of the base branch, and then generates from
the catalogue FILE (default outbox.yaml), or from every catalogue in DIR/... Your own new migrations
move too, so that their order is kept. Roll them back first in any database that has run them.

  outboxgen renumber --against origin/main
`

func runRenumber(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "renumber --against REVISION [FLAGS] [FILE]", renumberHelp)
	c := newCompile(env, f)
	against := f.String("against", "", "the base: a git `revision` or directory")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	if *against == "" {
		return exitFailed, errors.New("renumber: name the base, as in --against origin/main")
	}
	return c.each(ctx, args, true, func(s *session) (int, error) {
		if err := s.renumber(ctx, *against); err != nil {
			return exitFailed, err
		}
		return s.write(ctx, nil)
	})
}

func (s *session) renumber(ctx context.Context, against string) error {
	text, err := s.read()
	if err != nil {
		return err
	}
	c, _ := text.Parse()
	if c == nil {
		return nil // Generating reports the errors.
	}
	base, err := s.earlier(ctx, against, c.Service)
	if err != nil {
		return err
	}
	listed, err := s.listMigrations(ctx, against, c, base)
	moves := listed.moves()
	if err != nil || len(moves) == 0 {
		return err
	}
	return s.changeMigrations(c.Migrations, func() error {
		// Moving the last one first keeps the order if the command is interrupted.
		for _, m := range slices.Backward(moves) {
			if _, err := s.Lstat(m.To); err == nil {
				return fmt.Errorf("%s: %w", s.Display(m.To), fs.ErrExist)
			}
			if err := s.Rename(m.From, m.To); err != nil {
				return fmt.Errorf("%s: %w", s.Display(m.From), output.Reason(err))
			}
			fmt.Fprintln(s.progress(), "renamed", s.Display(m.From), "to", path.Base(m.To))
		}
		return nil
	})
}

// changeMigrations runs change, which renames or removes migrations, and arranges for the next
// generate to renew any atlas.sum.
func (s *session) changeMigrations(m catalogue.Migrations, change func() error) error {
	if m.Format != "atlas" {
		return change()
	}
	wasCurrent := migrate.HasCurrentSum(s.FS(), m.Dir)
	if err := change(); err != nil {
		return err
	}
	if !wasCurrent { // A new sum would approve edits that nobody has reviewed.
		fmt.Fprintln(s.progress(), "note: atlas.sum was out of date; run: atlas migrate hash")
		return nil
	}
	return s.Remove(path.Join(m.Dir, "atlas.sum")) // Generating writes a missing sum.
}

// listings describes the migrations of a branch and of its base.
type listings struct {
	branch, base migrate.Listing
	fork         []string // the files in the last shared commit, or else in the base
	lacksHistory bool     // the base is a commit, but the last shared commit is unknown
	dir          string   // of the branch's migrations
	baseFiles    fs.FS
	baseDir      string // differs from dir if the branch has moved the catalogue or the directory
}

// listMigrations returns empty listings if the catalogue has no migration files or no lock. base is
// nil if the baseline has no catalogue, as when a branch adopts outboxgen.
func (s *session) listMigrations(
	ctx context.Context, against string, c *catalogue.Catalogue, base *release,
) (listings, error) {
	dir := c.Migrations.Dir
	locked, err := place{files: s.FS()}.lockOnly()
	if dir == "" || locked == nil {
		return listings{}, err
	}
	baseFiles, forkFiles, isCommit, err := s.history(ctx, against)
	if err != nil {
		return listings{}, err
	}
	l := listings{dir: dir, baseFiles: baseFiles, baseDir: dir}
	l.lacksHistory = isCommit && forkFiles == nil
	if base != nil {
		l.baseFiles, l.base.Known = base.files, base.migrations
	}
	if len(l.base.Known) > 0 {
		l.baseDir = path.Dir(l.base.Known[0].File)
	}

	names := func(files fs.FS, dir string) (names []string) {
		entries, failed := fs.ReadDir(files, dir)
		if err == nil && failed != nil && !errors.Is(failed, fs.ErrNotExist) {
			err = fmt.Errorf("%s: %w", s.Display(dir), output.Reason(failed))
		}
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return names
	}
	l.base.Names = names(l.baseFiles, l.baseDir)
	l.fork = l.base.Names
	if forkFiles != nil {
		l.fork = names(forkFiles, l.baseDir)
	}
	l.branch = migrate.Listing{
		Names: names(s.FS(), dir), Known: locked.migrations, Format: c.Migrations.Format,
	}
	return l, err
}

// moves returns the moves that the new migrations need, with paths relative to the catalogue.
func (l listings) moves() []migrate.Move {
	moves := migrate.Renumber(l.branch, l.base, l.fork)
	for i, m := range moves {
		moves[i].From, moves[i].To = path.Join(l.dir, m.From), path.Join(l.dir, m.To)
	}
	return moves
}

// history returns the catalogue's directory in the baseline, and in the last commit that the
// baseline shares with HEAD. fork is nil if that commit is unknown, as in a shallow clone.
func (s *session) history(
	ctx context.Context, against string,
) (base, fork fs.FS, isCommit bool, err error) {
	here := remote.Repository(filepath.Dir(s.path))
	commit, err := here.Commit(ctx, against)
	if err != nil {
		return s.onDisk(filepath.Join(against, s.within)).files, nil, false, nil
	}
	prefix, err := here.Git(ctx, "rev-parse", "--show-prefix")
	if err != nil {
		return nil, nil, false, err
	}
	dir := strings.TrimSuffix(string(prefix), "\n")
	if shared := s.sharedCommit(ctx, commit); shared != "" {
		fork = here.Files(ctx, shared, dir)
	}
	return here.Files(ctx, commit, dir), fork, true, nil
}

// diagnoseMoves reports the new migrations that do not sort after those of the base. Hand-written
// migrations get only a warning, because a team may apply them out of order on purpose.
func (s *session) diagnoseMoves(moves []migrate.Move, against string) (list diag.List) {
	for _, m := range moves {
		if m.Behind == "" || strings.HasSuffix(m.From, ".down.sql") {
			continue
		}
		d := diag.New(diag.MigrationBehind, diag.Pos{File: s.Display(m.From)},
			"this new migration does not sort after %s of %s, so a database may skip it",
			m.Behind, against).
			WithHelp("to rename it to %s, run: outboxgen renumber --against %s%s",
				path.Base(m.To), against, fileArgument(s.file))
		if !m.Generated {
			d.Severity = diag.Warning
		}
		list.Add(d)
	}
	return list
}

// diagnoseSquash warns if a squashed baseline migration holds a step that the base branch lacks.
// Existing databases skip the baseline migration, so they would never get the step.
func (s *session) diagnoseSquash(l *lock.Lock, base *release, against string) (list diag.List) {
	if base == nil || len(base.migrations) == 0 {
		return nil
	}
	for _, m := range l.Migrations {
		isStep := func(o lock.Migration) bool {
			return o.Feature == m.Feature && o.Version == m.Version
		}
		if m.Baseline && !slices.ContainsFunc(base.migrations, isStep) {
			d := diag.New(diag.MigrationBehind, diag.Pos{File: s.Display(m.File)},
				"this baseline holds migration %s_%d, which %s lacks, so a database may skip it",
				m.Feature, m.Version, against).
				WithHelp("squash only migrations that every database has run")
			d.Severity = diag.Warning
			list.Add(d)
		}
	}
	return list
}
