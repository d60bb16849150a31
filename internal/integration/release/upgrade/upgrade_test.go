//go:build servers

package upgrade_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/outboxgen/outboxgen/internal/integration/release/upgrade/events"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// wraps fails the test unless an error wraps another one.
func (w *world) wraps(err, wrapped error) {
	w.Helper()
	if !errors.Is(err, wrapped) {
		w.Errorf("got error %v, want one that wraps %q", err, wrapped)
	}
}

// claim has a new inbox claim an event, and returns the store's error.
func (w *world) claim() error {
	store := events.NewStore(w.pool)
	_, err := store.InTx(w.Context(), inboxstore.InTxParams[pgx.Tx]{Run: func(tx pgx.Tx) error {
		_, err := parts.Of(store).Inbox.Claim(w.Context(), tx,
			consumerstore.ClaimParams{Consumer: "walker", Event: uuid.New()})
		return err
	}})
	return err
}

// relayOnce runs a new relay once, and returns its error.
func (w *world) relayOnce() error {
	w.Helper()
	config := outbox.Config{Logger: slog.New(slog.DiscardHandler)}
	relay, err := outbox.NewRelay(w.store, new(outboxtest.RecordingPublisher), config)
	w.must(err)
	_, err = relay.RunOnce(w.Context())
	if err != nil { // Run returns it at once, too
		w.wraps(relay.Run(w.Context()), outbox.ErrUnusable)
	}
	return err
}

// TestCodeIsRefusedByADatabaseThatDoesNotSuit, with an error that has both versions and the missing
// migration.
func TestCodeIsRefusedByADatabaseThatDoesNotSuit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, err := range []error{w.relayOnce(), w.claim()} {
		w.says(err, outbox.ErrMigrationMissing, "do not exist", "_outboxgen_outbox_1.sql")
	}

	w.migrate(before)
	needs := fmt.Sprintf("needs version %d", outboxVersion)
	w.says(w.relayOnce(), outbox.ErrMigrationMissing, `"outbox" have version 1`, needs,
		"_outboxgen_outbox_2.sql to ")
	w.says(w.claim(), outbox.ErrMigrationMissing, `"outbox" have version 1`, needs)

	w.migrate(latest)
	w.must(errors.Join(w.relayOnce(), w.claim()))

	// The tables of a later release suit this code until they raise their oldest version.
	later := outboxVersion + 1
	w.exec(fmt.Sprintf("UPDATE outbox_schema SET version = %d WHERE feature = 'outbox'", later))
	w.must(errors.Join(w.relayOnce(), w.claim()))

	w.exec("UPDATE outbox_schema SET min_compatible = version WHERE feature = 'outbox'")
	for _, err := range []error{w.relayOnce(), w.claim()} {
		w.says(err, outbox.ErrUnusable, fmt.Sprintf(`"outbox" have version %d`, later),
			fmt.Sprintf("version %d or newer", later),
			fmt.Sprintf("code has version %d", outboxVersion))
		if errors.Is(err, outbox.ErrMigrationMissing) {
			t.Error("the error asks for a migration, but none can make older code work")
		}
	}
}

// TestARelayWaitsForTheMigration starts a relay on an empty database, as happens if a deploy starts
// relay and migrations at once.
func TestARelayWaitsForTheMigration(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var log logbook
	var broker outboxtest.RecordingPublisher
	stop := w.startRelay(&broker, outbox.Config{
		WaitForSchema: true, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	eventually.True(w, "it says what it waits for",
		func() bool { return strings.Contains(log.String(), "_outboxgen_outbox_1.sql") })
	w.migrate(before)
	w.migrate(latest)
	w.must(w.enqueue(3))
	eventually.Equal(w, "it publishes", func() int { return len(broker.Messages()) }, 3)
	eventually.True(w, "it says that it works again",
		func() bool { return strings.Contains(log.String(), "works again") })
	stop()
	text := log.String()
	if strings.Count(text, "\n") != 2 || !strings.Contains(text, "works again") {
		t.Errorf("want one line that it waits and one that it works again, got:\n%s", text)
	}
}

// TestDeadMessagesAreNotMigratedAway: the broker does not have them any more.
func TestDeadMessagesAreNotMigratedAway(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.migrate(latest)
	id := uuid.New()
	_, err := w.store.InTx(t.Context(), inboxstore.InTxParams[pgx.Tx]{Run: func(tx pgx.Tx) error {
		_, err := parts.Of(w.store).Inbox.AddDeadMessage(t.Context(), tx,
			consumerstore.AddDeadMessageParams{
				Dead: inboxstore.DeadMessage{
					Message: outbox.Message{ID: id, Type: "x"}, Consumer: "c",
				},
			})
		return err
	}})
	w.must(err)
	provider := w.goose()
	if _, err := provider.DownTo(t.Context(), before); err == nil ||
		!strings.Contains(err.Error(), "replay_or_discard_the_dead_messages_first") {
		t.Errorf("got %v, want a refusal", err)
	}

	w.migrate(latest) // the later steps were reverted, and this release needs them
	_, err = w.store.DiscardDeadMessages(t.Context(),
		inboxstore.DiscardDeadMessagesParams{Consumer: "c", IDs: []outbox.ID{id}})
	w.must(err)
	_, err = provider.DownTo(t.Context(), before)
	w.must(err)
}
