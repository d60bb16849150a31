//go:build servers

package operate_test

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	postgresql "github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	sqlite "github.com/outboxgen/outboxgen/internal/fixtures/sqlite/plain/events"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// witness is a consumer of the service, which can give up on everything.
type witness struct {
	inbox   inbox.Maintained
	givesUp bool
	handled []string // the numbers of the events
	acked   int      // messages of the broker
}

func (w *witness) handle(n int64) error {
	if w.givesUp {
		return outbox.Permanent(errors.New("no stock"))
	}
	w.handled = append(w.handled, fmt.Sprint(n))
	return nil
}

type onPostgreSQLTx struct{ *witness }

func (w onPostgreSQLTx) HandleThingHappenedV1(
	_ context.Context, _ postgresql.WitnessTx, e postgresql.ThingHappenedV1,
) error {
	return w.handle(e.N)
}

type onSQLiteTx struct{ *witness }

func (w onSQLiteTx) HandleThingHappenedV1(
	_ context.Context, _ sqlite.WitnessTx, e sqlite.ThingHappenedV1,
) error {
	return w.handle(e.N)
}

// decides is consumer refuses or consumer accepts.
func (w *witness) decides(_ *testscript.TestScript, _ bool, args []string) {
	w.givesUp = args[0] == "refuses"
}

// delivers hands everything to the consumer that the broker has got since the last time, and has
// the inbox look for messages that an operator wants replayed.
func (s *service) delivers(ts *testscript.TestScript, _ bool, _ []string) {
	for _, m := range s.broker.Messages()[s.acked:] {
		_, err := s.inbox.Handle(context.Background(), &m)
		ts.Check(err)
		s.acked++
	}
	ts.Check(s.inbox.Upkeep(context.Background()))
}

// handledThese is handled N…: the numbers of the events that the consumer has applied, in order.
func (w *witness) handledThese(ts *testscript.TestScript, _ bool, args []string) {
	if strings.Join(w.handled, " ") != strings.Join(args, " ") {
		ts.Fatalf("the consumer has applied %v, want %v", w.handled, args)
	}
}
