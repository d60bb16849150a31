package multistore

import (
	"errors"
	"fmt"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestDirectNamesTheStoreInAdviceToMigrate(t *testing.T) {
	missing := fmt.Errorf("%w: 2_orders.sql", outbox.ErrMigrationMissing)
	schema := eventstore.Schema{
		Features: []eventstore.FeatureVersion{{Feature: "outbox", Version: 1}},
	}
	missingRows := schema.Check([]eventstore.SchemaVersion{})
	wrapped := fmt.Errorf("check: %w (again)",
		eventstore.MigrateAdvice{Err: missing, Rest: ", and wait"})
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
