package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/service"
	"github.com/outboxgen/outboxgen/runtime/stores"

	"shop.example/shop/PROJECT/events"
)

var (
	patient = events.NewPatient(store, waitingHandlers{})
	retrier = inbox.NewRetrier(patient, inbox.RetryConfig{
		Attempt: func(
			ctx context.Context, m *outbox.Message, _ int,
		) (inbox.Outcome, time.Duration, error) {
			outcome, err := patient.Handle(ctx, m)
			return outcome, time.Hour, err
		},
	})
)

// fillWaiting names the store, and leaves waiting messages, a standby job and pauses.
func fillWaiting() {
	must(0, patient.Upkeep(ctx))
	first := message("first")
	_, cause := patient.Handle(ctx, first)
	if n := must(retrier.Store(ctx, first, cause, time.Millisecond, message("second"))); n != 2 {
		panic(fmt.Sprint("stored ", n, " messages"))
	}
	must(0, store.Transact(ctx, func(tx transaction) error {
		must(store.EnqueueAccessGrantV1(ctx, tx, events.AccessGrantV1{Name: "a"}))
		must(store.EnqueueAccessRevokeV1(ctx, tx, events.AccessRevokeV1{Name: "a"}))
		must(store.EnqueueAccessGrantV1(ctx, tx, events.AccessGrantV1{Name: "a"}))
		return nil
	}))
	change("inbox pause patient")
	change("jobs pause access")
	if code := command("acme", "migrate", os.Stderr); code != 0 {
		os.Exit(code)
	}
}

// drainWaiting completes the work of fillWaiting, and prints it.
func drainWaiting() {
	for _, name := range []string{"acme", "other"} {
		fmt.Printf("status of %s: %d\n", name, command(name, "status --store "+name, io.Discard))
	}
	fmt.Println("paused:", must(patient.Paused(ctx)))
	change("inbox resume patient")
	fmt.Println("paused:", must(patient.Paused(ctx)))
	for range 3 { // a slow turn ends early
		must(0, retrier.RunOnce(ctx))
	}
	workOnAccess()
	fmt.Println("queue paused")
	change("jobs resume access")
	workOnAccess()
}

func workOnAccess() {
	queue := events.AccessQueue(waitingHandlers{})
	must(must(jobs.NewRunner(store, jobs.Config{}, queue)).RunOnce(ctx))
}

func change(line string) {
	var out strings.Builder
	config := operate.Config{Service: service.Config{Store: store}}
	if operate.Run(ctx, config, operate.Process{
		Args: strings.Fields(line + " --write --reason test"), Stdout: &out, Stderr: &out, User: "test",
	}) != 0 {
		panic(out.String())
	}
}

// command runs a command with the database listed under a name, and returns the exit code.
func command(name, line string, out io.Writer) int {
	bound := events.Handlers{Patient: waitingHandlers{}}.Bind(store)
	return operate.Run(ctx, operate.Config{Service: service.Config{
		Handlers: bound,
		Stores: &stores.Config{
			List: func(context.Context) ([]stores.Location, error) {
				return []stores.Location{{Name: name, URL: url}}, nil
			},
			Open: func(context.Context, *stores.Database) (stores.Opened, error) {
				return stores.Opened{Store: store, Handlers: bound}, nil
			},
		},
	}}, operate.Process{Args: strings.Fields(line), Stdout: out, Stderr: out, User: "test"})
}

func message(name string) *outbox.Message {
	return &outbox.Message{
		ID: outbox.DerivedID(events.Service, "thing.happened", name), Type: "thing.happened",
		Version: 1, Source: events.Service, Topic: "things", Key: "held",
		Payload: []byte(`{"name":"` + name + `"}`),
	}
}

type waitingHandlers struct{}

func (waitingHandlers) HandleThingHappenedV1(
	_ context.Context, _ events.PatientTx, e events.ThingHappenedV1,
) error {
	if filling {
		return errors.New("refused")
	}
	fmt.Println("event", e.Name)
	return nil
}

func (waitingHandlers) RunAccessGrantV1(
	context.Context, events.AccessGrantTx, events.AccessGrantV1,
) error {
	fmt.Println("grant")
	return nil
}

func (waitingHandlers) RunAccessRevokeV1(
	context.Context, events.AccessRevokeTx, events.AccessRevokeV1,
) error {
	fmt.Println("revoke")
	return nil
}
