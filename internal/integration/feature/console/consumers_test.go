//go:build servers

package console_test

import (
	"errors"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
)

func TestHeldReplaysAreListedWithTheirCause(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		const write = " --write --reason test"
		first, second, name := w.park(), w.park(), sample.Consumers[0]
		w.printStatus().has("error: " + errRefused.Error()[:7])
		w.command("inbox replay --consumer " + name + write).has("2 messages")
		w.printStatus().has("replays are pending")

		calls := 0
		consumer := w.Consumer(name, func(sample.Order) error {
			if calls++; calls == 1 {
				w.printStatus().has(first+", whose replay is in progress").
					lacks("perhaps the process ended", "has failed")
				return errors.New("still broken")
			}
			return nil
		}).(inbox.Maintained)
		w.must(consumer.Upkeep(w.Context()))
		problem := []string{"wait for message " + first, "replay --consumer " + name + " " + first}
		w.printStatus().has(problem...).has("still broken")
		w.get("?all=1").section("problems").has(problem...)

		w.command("inbox park " + first + write).has("1 message was parked")
		w.must(consumer.Upkeep(w.Context()))
		w.printStatus().lacks("wait for message", "replays are pending")
		w.command("inbox list --consumer " + name).has(first).lacks(second)
	})
}

func TestCommandsDeleteTheHoldThatTheyEmpty(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		const write = " --write --reason test"
		holds := func() int {
			r, err := parts.Of(w.Store).Inbox.ListHolds(
				w.Context(), consumerstore.ListHoldsParams{Consumer: "shipping", Limit: 10})
			w.must(err)
			return len(r.Holds)
		}
		for _, command := range []string{"inbox discard ", "inbox park "} {
			ids, _ := w.hold()
			w.command(command + ids[0] + write).is(0)
			w.want("holds while a message waits", holds(), 1)
			w.command(command + ids[1] + write).is(0)
			w.want("holds after "+command, holds(), 0)
		}
	})
}
