//go:build servers

package console_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/fixtures/sqlite/payments/events"
	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// killWith enqueues an event for each error, and makes it a dead letter with that error.
func (w *world) killWith(texts ...string) (ids []string) {
	errorOf := map[outbox.ID]error{}
	for n, text := range texts {
		id := w.enqueue(sample.Placed, fmt.Sprint("-", n))
		ids, errorOf[id] = append(ids, id.String()), outbox.Permanent(errors.New(text))
	}
	w.drain(func(_ context.Context, m *outbox.Message) error { return errorOf[m.ID] })
	return ids
}

// groups returns the addresses of the groups of failures, largest first.
func (w *world) groups() []string { return w.get("failures").all(`data-row href="(.*?)"`) }

// confirmation returns the address of an action on all rows of a list.
func confirmation(command, list string) string {
	_, query, _ := strings.Cut(list, "?")
	return "confirm?do=" + url.QueryEscape(command) + "&" + query
}

func TestFailureGroupLeadsOnlyToItsOwnRows(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		// Each later text contains an earlier one, so a search for text alone would select both.
		ids := w.killWith("closed at 5", "closed at 5 today", "closed at 6", "closed at 7 today",
			"closed at 8", "closed at 9\r\nand 100% _full_ ")
		groups := w.groups()
		w.want("groups", len(groups), 3)
		for i, want := range [][]string{{ids[0], ids[2], ids[4]}, {ids[1], ids[3]}, {ids[5]}} {
			w.want(groups[i], slices.Sorted(slices.Values(w.listed(groups[i]))), want)
		}

		ticked := w.get(groups[0]).all(`name="row" value="(.*?)"`)[0]
		w.get(confirmation("dead discard", groups[1]) + "&row=" + ticked).has("Nothing to change")
		w.get(confirmation("dead discard", groups[0]) + "&row=" + ticked).submit().has("1 of 1")
		w.get(confirmation("dead discard", groups[1])).submit().has("2 of 2")
		w.want("dead letters", w.count(eventstore.StateDead), 3)
		w.get("dead").lacks(ids[1], ids[3])
		w.want("audit", w.selections("dead discard")[0],
			`type=order.received@1 topic=shop.orders like="closed at … today"`)
	})
}

func TestFailureGroupsPageAndChangeInOneAction(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		for n := range 120 {
			w.enqueue(sample.Placed, fmt.Sprint("-", n))
		}
		w.drain(func(ctx context.Context, m *outbox.Message) (err error) {
			text := "no account " + m.ID.String()
			if len(m.Key) > len(secret+"-99") || strings.HasSuffix(m.Key, "0") {
				text += " yet" // 30 of the 120
			}
			for _, name := range sample.Consumers[:2] { // so that their rows interleave
				refuse := func(sample.Order) error { return outbox.Permanent(errors.New(text)) }
				_, failed := w.Consumer(name, refuse).Handle(ctx, m)
				err = errors.Join(err, failed)
			}
			return err
		})

		groups := w.groups()
		w.want("counts", w.get("failures").all(`"Rows"><a [^>]*>(\d+)`), "[90 90 30 30]")
		for i, want := range []int{90, 90, 30, 30} {
			w.get(groups[i]).has("Group of failures:</b> no account …")
			w.want("first page", len(w.get(groups[i]).ids()), min(want, 50))
			w.want("all pages", len(w.listed(groups[i])), want)
			w.want("newest first", len(w.listed(groups[i]+"&order=newest")), want)
		}

		w.get(confirmation("inbox discard", groups[1])).submit().has("90 of 90")
		w.want("parked", len(w.listed("parked")), 150)
		w.want("the other consumer's group", len(w.listed(groups[0])), 90)
		w.get(groups[1]).has("Nothing matches", "Group of failures")
	})
}

func TestDatabaseTakesThePartsOfAnErrorLiterally(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		// Each sign is a wildcard or an escape on some engine.
		signs := []string{"%", "_", `\`, "!", "*", "?", "[x]", "x", "X", "é"}
		var texts []string
		for _, sign := range signs {
			texts = append(texts, "got <"+sign+"> from 7 hosts")
		}
		ids := w.killWith(texts...)

		for i, sign := range signs {
			found, err := parts.Of(w.Store).FindEvents(w.Context(), eventstore.FindEventsParams{
				State: eventstore.StateDead, Limit: 99,
				Filter: storage.Filter{ErrorParts: []string{"<" + sign + ">", "hosts"}},
			})
			w.must(err)
			if len(found.Events) != 1 || found.Events[0].ID.String() != ids[i] {
				w.Errorf("%s: got %d dead letters, want only %s", sign, len(found.Events), ids[i])
			}
		}
		w.want("groups", len(w.groups()), len(signs))
		for _, group := range w.groups() {
			w.want(group, len(w.listed(group)), 1)
		}
	})
}

func TestDatabaseAppliesTheWholePatternOfAGroup(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.addDoneJobs()
		// The errors of both groups have the same longest part.
		w.execute("UPDATE job SET state = 'dead', last_error = 'the server answered 550: full'")
		rare := w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET state = 'dead', last_error = 'the server answered 421: busy' " +
			"WHERE state = 'ready'")
		group := w.groups()[1]

		var fetched int
		w.serve(parts.Of(countingJobs{w.Store, &fetched}))
		w.want("rows", w.listed(group), []string{rare})
		w.get(confirmation("jobs discard", group)).has("<b>1 ")
		if fetched == 0 || fetched > 100 {
			w.Errorf("the console fetched %d jobs, want none of the other group", fetched)
		}
	})
}

func TestGroupOfMaskedErrorsKeepsThemOutOfAddresses(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		w.killWith("first", "second")
		// An older release has not cleaned these errors.
		w.execute("UPDATE outbox_dead SET last_error = 'no account for " + secret + " smith'")
		public := w.killWith("no account for anyone")

		groups := w.groups()
		w.want("rows", len(w.get(groups[0]).has("errors that are masked").lacks(secret).ids()), 2)
		w.want("a guess", w.listed("dead?like="+url.QueryEscape("no account for … smith")), "[]")
		w.want("public group", w.listed(groups[1]), public)

		w.post("reveal", "reason=x&back=failures").has(secret + " smith")
		w.want("groups after a reveal", w.groups(), groups)
	})
}

func TestFailuresShowWhenJobsDied(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		replayed := w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET attempts = 2")
		w.enqueueJob(events.ReceiptSendV1{ChargeID: uuid.Max})
		w.execute("UPDATE job SET state = 'dead', last_error = 'bounced', "+
			"created_at = "+w.hoursAgo("created_at", 9),
			"UPDATE job SET available_at = "+w.hoursAgo("available_at", 5)+" WHERE attempts = 0")

		p := w.get("failures")
		w.want("first", p.all(`"First">(.*?)<`), "[died 5h ago]")
		w.want("latest", p.all(`"Latest"><a href="event\?id=(.*?)">died \d+[sm] ago`),
			[]string{replayed})
		w.get("jobs?state=dead").has("died 5h ago").lacks("9h ago")
	})
}
