package multistore

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestDirectNamesTheStoreInAdviceToMigrate(t *testing.T) {
	missing := fmt.Errorf("%w: 2_orders.sql", outbox.ErrMigrationMissing)
	schema := storage.Schema{Features: []storage.FeatureVersion{{Feature: "outbox", Version: 1}}}
	missingRows := schema.Check([]storage.SchemaVersion{})
	wrapped := fmt.Errorf("check: %w (again)",
		storage.MigrateAdvice{Err: missing, Rest: ", and wait"})
	for _, c := range []struct {
		err  error
		want string
	}{
		{missing, missing.Error() + "; run migrate --store a"},
		{wrapped, "check: " + missing.Error() + "; run migrate --store a, and wait (again)"},
		{missingRows, missingRows.Error()},
		{errors.New("cannot run migrate"), "cannot run migrate"},
	} {
		if got := Direct(c.err, "--store a"); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
