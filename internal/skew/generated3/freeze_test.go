//go:build freeze

package generated3_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/skew"
	"github.com/outboxgen/outboxgen/internal/skew/api"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

const century = 100 * 365 * 24 * time.Hour

// TestFreeze writes the release's API and databases. scripts/freeze.sh runs it once.
func TestFreeze(t *testing.T) {
	checkout := os.DirFS(skew.Root)
	dirs := must(api.Packages(checkout, public...))
	check(os.WriteFile("api.txtar", must(api.NewTree(skew.Root, checkout).Record(dirs...)), 0o644))

	// Comments, psql commands and session settings depend on pg_dump's version.
	noise := regexp.MustCompile(`(?m)^((--|\\|SET |SELECT pg_catalog.set_config).*)?\n`)
	for _, engine := range engines {
		w := open(t, engine, false)
		w.migrate(t, os.DirFS(engine))
		w.fillOutbox(t)
		w.fillInbox(t)
		dump := exec.Command("pg_dump", "--inserts", "-O", "--no-toast-compression", w.address)
		if engine == "sqlite" {
			dump = exec.Command("sqlite3", w.address, ".dump")
		}
		check(os.WriteFile(engine+"/dump.sql", noise.ReplaceAll(must(dump.Output()), nil), 0o644))
		listed := must(json.MarshalIndent(w.contents(t), "", "\t"))
		check(os.WriteFile(engine+"/contents.json", append(listed, '\n'), 0o644))
	}
}

// fillOutbox leaves an event in every state, each with the state as its key, and a relay that never
// released its shards.
func (w *world) fillOutbox(t *testing.T) {
	ctx := t.Context()
	for _, key := range strings.Fields(
		"published pending retrying interrupted dead replayed blocking discarded") {
		check(w.enqueue(key, key == "blocking" || key == "discarded", outbox.WithID(id(key)),
			outbox.WithCausation(id("cause")), outbox.WithHeader("tenant", "a")))
	}
	at := map[string]storage.Position{}
	for _, e := range w.find(t, storage.StatePending) {
		at[e.Key] = e.Position
	}
	check(w.enqueue("blocking", true, outbox.WithID(id("blocked"))))
	check(w.enqueue("delayed", false, outbox.After(century)))
	check(w.enqueue("holding", false, outbox.After(century), outbox.HoldingKey()))
	dead := func(key string) storage.DeadLetterMove {
		return storage.DeadLetterMove{Position: at[key], Attempts: 3, Error: "refused"}
	}
	relay := id("relay")
	must(w.store.Maintain(ctx, storage.MaintainParams{}))
	must(w.store.Join(ctx, storage.JoinParams{Relay: relay, Lease: 5 * time.Second}))
	owned := must(w.store.Take(ctx, storage.TakeParams{Relay: relay, Max: 16})).Owned
	settled := must(w.store.Settle(ctx, storage.SettleParams{
		Relay: relay, Owned: owned, Published: []storage.Position{at["published"]},
		Retries: []storage.Retry{
			{Position: at["retrying"], Attempts: 2, Delay: century, Error: "timeout"},
			{Position: at["interrupted"], Attempts: 1, Interrupted: true},
		},
		DeadLetters: []storage.DeadLetterMove{dead("dead"), dead("replayed")},
		Blocking:    []storage.DeadLetterMove{dead("blocking"), dead("discarded")},
	}))
	equal(t, "settled", settled.Total(), 7)
	must(w.store.ReplayDeadLetters(ctx,
		storage.ReplayDeadLettersParams{IDs: []outbox.ID{id("replayed")}}))
	must(w.store.DiscardDeadLetters(ctx,
		storage.DiscardDeadLettersParams{IDs: []outbox.ID{id("discarded")}}))
	must(w.store.RecordAction(ctx, storage.RecordActionParams{Action: storage.Action{
		ID: id("action"), Actor: "operator", Reason: "fixed", Command: "dead replay", Events: 1,
	}}))
}

// fillInbox leaves a message in every state, each with the state as its key.
func (w *world) fillInbox(t *testing.T) {
	ctx := t.Context()
	must(w.witness(inbox.Config{}).Handle(ctx, message("applied")))
	w.failing = true
	fail := func(m *outbox.Message, attempts int, policy inbox.Policy) {
		_, _ = w.witness(inbox.Config{MaxAttempts: attempts, OnFailure: policy}).Handle(ctx, m)
	}
	again := message("again")
	again.OnlyFor, again.ReplayID = "witness", id("replay")
	fail(message("failed"), 3, inbox.PolicyPark)
	fail(message("parked"), 1, inbox.PolicyPark)
	fail(message("replaying"), 1, inbox.PolicyPark)
	fail(again, 1, inbox.PolicyPark)
	fail(message("stuck"), 1, inbox.PolicyBlock)
	must(w.store.BeginAttempt(ctx,
		inbox.BeginAttemptParams{Consumer: "witness", Event: id("begun"), Version: 1, Below: 3}))
	must(w.store.ReplayDeadMessages(ctx,
		inbox.ReplayDeadMessagesParams{Consumer: "witness", IDs: []outbox.ID{id("replaying")}}))
	equal(t, "dead messages", len(w.contents(t).DeadMessages), 4)
}
