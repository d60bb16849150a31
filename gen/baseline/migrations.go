package baseline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/migrate"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/remote"
)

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
func (b *Branch) listMigrations(
	ctx context.Context, against string, c *catalogue.Catalogue, base *Release,
) (listings, error) {
	dir := c.Migrations.Dir
	locked, err := place{files: b.FS()}.lockOnly()
	if dir == "" || locked == nil {
		return listings{}, err
	}
	baseFiles, forkFiles, isCommit, err := b.history(ctx, against)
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
			err = fmt.Errorf("%s: %w", b.Display(dir), output.Reason(failed))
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
		Names: names(b.FS(), dir), Known: locked.migrations, Format: c.Migrations.Format,
	}
	return l, err
}

// history returns the catalogue's directory in the baseline, and in the last commit that the
// baseline shares with HEAD. fork is nil if that commit is unknown, as in a shallow clone.
func (b *Branch) history(
	ctx context.Context, against string,
) (base, fork fs.FS, isCommit bool, err error) {
	here := remote.Repository(filepath.Dir(b.Path))
	commit, err := here.Commit(ctx, against)
	if err != nil {
		return b.onDisk(filepath.Join(against, b.Within)).files, nil, false, nil
	}
	prefix, err := here.Git(ctx, "rev-parse", "--show-prefix")
	if err != nil {
		return nil, nil, false, err
	}
	dir := strings.TrimSuffix(string(prefix), "\n")
	if shared := b.sharedCommit(ctx, commit); shared != "" {
		fork = here.Files(ctx, shared, dir)
	}
	return here.Files(ctx, commit, dir), fork, true, nil
}

// changeMigrations runs change, which renames or removes migrations, and arranges for the next
// generate to renew any atlas.sum.
func (b *Branch) changeMigrations(m catalogue.Migrations, change func() error) error {
	if m.Format != "atlas" {
		return change()
	}
	wasCurrent := migrate.HasCurrentSum(b.FS(), m.Dir)
	if err := change(); err != nil {
		return err
	}
	if !wasCurrent { // A new sum would approve edits that nobody has reviewed.
		fmt.Fprintln(b.Progress, "note: atlas.sum was out of date; run: atlas migrate hash")
		return nil
	}
	return b.Remove(path.Join(m.Dir, "atlas.sum")) // Generating writes a missing sum.
}
