package baseline

import (
	"context"
	"fmt"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

// Check compares the catalogue, its migrations and its lock with a baseline.
func (b *Branch) Check(
	ctx context.Context, text *catalogue.Text, against string,
) (Comparison, error) {
	compared, err := b.Compare(ctx, text, against)
	if compared.Catalogue == nil {
		return compared, err
	}
	list, err := b.diagnoseMigrations(ctx, compared, against)
	compared.List.Add(list...)
	compared.List.Add(b.diagnoseLock(compared, against)...)
	return compared, err
}

// PointAtNewMigrations moves each report of two migrations with one number to the file that is new
// on the branch. Generating cannot tell which that is, but the comparison with the base has.
func PointAtNewMigrations(list diag.List) {
	behind := map[string]diag.Diagnostic{}
	for _, d := range list {
		if d.Rule == diag.MigrationBehind {
			behind[d.Pos.File] = d
		}
	}
	for i, d := range list {
		for _, related := range d.Related {
			moved, isNew := behind[related.Pos.File]
			if d.Rule == diag.MigrationDuplicate && isNew {
				list[i].Pos, list[i].Help, list[i].Related = moved.Pos, moved.Help, nil
			}
		}
	}
}

// diagnoseMigrations compares the branch's migrations with those of the base. It only warns if it
// cannot, because the rest of the check does not depend on them.
func (b *Branch) diagnoseMigrations(
	ctx context.Context, compared Comparison, against string,
) (diag.List, error) {
	var deleted []output.File
	listed, err := b.listMigrations(ctx, against, compared.Catalogue, compared.base)
	if err == nil {
		deleted, err = b.deletedMigrations(listed)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		fmt.Fprintf(b.Warnings,
			"outboxgen: warning: could not compare the migrations with those of %s: %v\n",
			against, err)
		return nil, nil
	}

	list := b.diagnoseMoves(listed.moves(), against)
	if len(deleted) > 0 && listed.lacksHistory {
		fmt.Fprintf(b.Warnings, "outboxgen: warning: %s has %s, which this branch lacks; to "+
			"tell a revert from a branch that is behind, a shallow clone needs more history\n",
			against, escape.Line(b.Display(deleted[0].Path)))
		return list, nil
	}
	list.Add(b.diagnoseDeleted(deleted, listed.branch.Format, against)...)
	return list, nil
}

// diagnoseLock warns of what the lock records but the base never had: steps that were squashed into
// a baseline migration, and drafts that were generated and then removed on this branch.
func (b *Branch) diagnoseLock(compared Comparison, against string) diag.List {
	locked, _ := place{files: b.FS()}.lockOnly() // Generating has reported any error.
	if locked == nil {
		return nil
	}
	list := b.diagnoseSquash(locked.lock, compared.base, against)
	for _, draft := range removeDrafts(locked.lock, compared.Catalogue, compared.base) {
		list.Add(diag.New(diag.OutputDraft, diag.Pos{File: b.Display(lock.Name)},
			"the lock remembers %s, which the catalogue no longer has and %s never had", draft,
			against).
			WithHelp("if the draft was never deployed, run: outboxgen forget --against %s%s",
				against, layout.FileArgument(b.File)))
	}
	return list
}
