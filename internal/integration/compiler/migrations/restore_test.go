//go:build servers

package migrations_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/outboxgen/outboxgen/gen/migrate"
)

// A change is reverted after a later one has added a migration.
func TestTernAcceptsADirectoryWithTheDeletedMigrationsRestored(t *testing.T) {
	t.Parallel()
	deployed, _ := generate(t, "postgresql", "tern", 1)
	deployed["00002_gifts.sql"] = &fstest.MapFile{Data: []byte("CREATE TABLE gifts (id int);")}
	deployed["00003_carts.sql"] = &fstest.MapFile{Data: []byte("CREATE TABLE carts (id int);")}
	at, _ := fresh(t, "postgresql")
	if err := postgresql["tern"](t.Context(), at, deployed); err != nil {
		t.Fatal(err)
	}

	reverted := maps.Clone(deployed)
	delete(reverted, "00002_gifts.sql")
	err := postgresql["tern"](t.Context(), at, reverted)
	if err == nil || !strings.Contains(err.Error(), "Missing migration 2") {
		t.Fatalf("got %v, want tern to refuse the gap", err)
	}

	base := migrate.Listing{Names: slices.Collect(maps.Keys(deployed))}
	branch := migrate.Listing{Names: slices.Collect(maps.Keys(reverted)), Format: "tern"}
	for _, name := range migrate.Deleted(branch, base, base.Names) {
		reverted[name] = deployed[name]
	}
	if err := postgresql["tern"](t.Context(), at, reverted); err != nil {
		t.Errorf("after restoring: %v", err)
	}
}
