package child_test

import (
	"context"
	"testing"

	"github.com/outboxgen/outboxgen/bench"
	"github.com/outboxgen/outboxgen/bench/internal/child"
	"github.com/outboxgen/outboxgen/bench/internal/lab"
	"github.com/outboxgen/outboxgen/internal/eventually"
)

func TestProcessesEnqueueInOneFile(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
	defer cancel()
	db, err := lab.NewFile()
	if err != nil {
		t.Fatal(err)
	}
	defer db.Drop()
	if _, err := db.ExecContext(ctx, bench.SQLiteMigration); err != nil {
		t.Fatal(err)
	}
	committed, locked, err := child.Enqueue(ctx, 2, db.Path, 50)
	if err != nil || committed+locked != 100 {
		t.Fatalf("got %d commits, %d refusals and error %v", committed, locked, err)
	}
	var pending int
	if err := db.QueryRowContext(ctx, "SELECT count(*) FROM outbox").Scan(&pending); err != nil ||
		pending != committed {
		t.Errorf("%d events are pending after %d commits, error %v", pending, committed, err)
	}
}
