package gen

import (
	"context"
	"errors"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/sqlc"
)

// compile runs sqlc on the SQL, and records the output in Seen so that later runs can trust it.
func (g *generator) compile(ctx context.Context) (map[string][]byte, error) {
	made, err := g.SQLC(ctx, g.sqlFiles)
	if err == nil {
		g.Seen.Add(g.seenAs(made))
	}
	return made, err
}

// verify returns sqlc's output for the SQL. before holds the files on disk, which match the hashes
// in the lock. That proves little, because somebody may have edited both the files and the lock, so
// verify runs sqlc unless it has produced the same files on this machine before. If sqlc fails,
// verify adds a diagnostic and returns before.
func (g *generator) verify(
	ctx context.Context, before map[string][]byte,
) (map[string][]byte, error) {
	if g.Seen.Has(g.seenAs(before)) {
		return before, nil
	}
	made, err := g.compile(ctx)
	switch {
	case ctx.Err() != nil:
		return nil, err
	case err != nil:
		g.result.Diagnostics.Add(g.unchecked(err))
		return before, nil
	default:
		return made, nil
	}
}

// unchecked returns the diagnostic for sqlc's files having been compared only with the lock,
// because running sqlc failed with err.
func (g *generator) unchecked(err error) diag.Diagnostic {
	reason, _, _ := strings.Cut(err.Error(), "\n")
	help := "make sure that sqlc can run: " + reason
	if errors.Is(err, sqlc.ErrMissing) {
		help = "install sqlc (github.com/sqlc-dev/sqlc/cmd/sqlc@" + sqlc.TestedVersion +
			"), or pass --sqlc PATH"
	}
	pos := diag.Pos{File: g.display(g.sqlDir())}
	return diag.New(diag.OutputUnchecked, pos,
		"the Go files were not compared with sqlc's output").WithHelp("%s", help)
}

// seenAs returns the key under which Seen records a run of sqlc: a hash of the SQL and the output.
func (g *generator) seenAs(made map[string][]byte) string {
	return output.Hash([]byte(g.next.SQL + " " + hashAll(made)))
}
