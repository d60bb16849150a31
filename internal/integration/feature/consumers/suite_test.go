//go:build servers

package consumers_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

var errRefused = errors.New("refused")

// suite is one test's database.
type suite[Tx any] struct {
	*testing.T
	engine[Tx]
	store inbox.Store[Tx]
	db    *sql.DB
}

func testEngine[Tx any](t *testing.T, e engine[Tx]) {
	t.Parallel()
	for name, test := range map[string]func(*suite[Tx]){
		"batch survives a handler that ends it":   (*suite[Tx]).testBatchEnded,
		"batch gives each message its outcome":    (*suite[Tx]).testMixedBatch,
		"crash is charged only to its cause":      (*suite[Tx]).testCrashAmongOthers,
		"lost reply does not pass for a crash":    (*suite[Tx]).testLostReplyIsRefunded,
		"dead replays of one event are all kept":  (*suite[Tx]).testDeadReplays,
		"discarded replay counts for its event":   (*suite[Tx]).testDiscardedReplay,
		"pause outlasts the pruning of attempts":  (*suite[Tx]).testPause,
		"overrunning costs an attempt":            (*suite[Tx]).testOverrun,
		"parking is logged with its error":        (*suite[Tx]).testParkingIsLogged,
		"crashing message stays blocked":          (*suite[Tx]).testCrashBlocks,
		"redelivery keeps age and pending replay": (*suite[Tx]).testRedeliveredDead,
		"any message is parked and replayed":      (*suite[Tx]).testOddMessages,
		"applied message leaves list and gauge":   (*suite[Tx]).testAppliedAfterAll,
		"old release hands back new one's events": (*suite[Tx]).testRollingDeploy,
		"new consumer misses no local event":      (*suite[Tx]).testAddedLocalConsumer,
		"new consumer misses no webhook":          (*suite[Tx]).testAddedWebhookConsumer,

		"set has only fresh events":       (*suite[Tx]).testSetHasFreshEvents,
		"set is bisected in key order":    (*suite[Tx]).testSetIsBisected,
		"set gives each its own outcome":  (*suite[Tx]).testMixedSet,
		"set skips held keys":             (*suite[Tx]).testSetSkipsHeldKeys,
		"set has each event's middleware": (*suite[Tx]).testSetMiddleware,
		"set shares every header":         (*suite[Tx]).testSetSharesEveryHeader,
		"set that times out is split up":  (*suite[Tx]).testSetTimesOut,

		"versions are parked and replayed together": (*suite[Tx]).testVersionsAreOneUnit,
		"blocked version behind another is parked":  (*suite[Tx]).testBlockedVersionIsParked,
		"stored unknown version is ignored":         (*suite[Tx]).testStoredVersionIsIgnored,
		"correction blocks in place":                (*suite[Tx]).testCorrectionBlocksInPlace,
		"retry-now by version":                      (*suite[Tx]).testRetryNowFindsAnyVersion,
		"correction is stored or not acknowledged":  (*suite[Tx]).testCorrections,
		"stored messages drain in sets":             (*suite[Tx]).testStoredSets,
		"claim checks its row":                      (*suite[Tx]).testClaimChecksRow,
		"command reserves its keys":                 (*suite[Tx]).testCommandReservesKeys,
		"discard can skip replays":                  (*suite[Tx]).testDiscardSkipsReplays,

		"lone messages share their statements": (*suite[Tx]).testLoneMessagesShareStatements,
		"lone message gets a successor":        (*suite[Tx]).testLoneMessageGetsASuccessor,
		"waiting messages are decoded again":   (*suite[Tx]).testWaitingMessagesAreDecodedAgain,
		"deaf handler is abandoned":            (*suite[Tx]).testDeafHandlerIsAbandoned,

		"independent consumers fail separately":  (*suite[Tx]).testIndependentFailure,
		"a deleted event is not copied":          (*suite[Tx]).testDeletedEventIsNotCopied,
		"independent consumers die separately":   (*suite[Tx]).testIndependentDeadLetters,
		"switching independence keeps key order": (*suite[Tx]).testIndependenceSwitched,
		"independent consumer finds its version": (*suite[Tx]).testIndependentVersions,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, db := e.open(t)
			test(&suite[Tx]{t, e, store, db})
		})
	}
}

// message returns an event whose payload is n.
func message(n int) *outbox.Message {
	return &outbox.Message{
		ID: uuid.New(), Type: "thing.happened", Version: 1, Payload: []byte(strconv.Itoa(n)),
	}
}

// consumer parks its failures, unless c has another policy.
func consumer[Tx any](s inbox.Store[Tx], c inbox.Config, r inbox.Route[Tx]) *inbox.Inbox[Tx] {
	c.OnFailure = cmp.Or(c.OnFailure, inbox.PolicyPark)
	return inbox.New("books", s, map[string]inbox.Route[Tx]{"thing.happened@1": r}).Configure(c)
}

func (s *suite[Tx]) book(ctx context.Context, tx Tx, m *outbox.Message) error {
	return s.exec(ctx, tx, fmt.Sprintf("INSERT INTO effect (n) VALUES (%s)", m.Payload))
}

func (s *suite[Tx]) refuse(context.Context, Tx, *outbox.Message) error { return errRefused }

func (s *suite[Tx]) effects() []int { return column(s.T, s.db, "SELECT n FROM effect ORDER BY n") }

func (s *suite[Tx]) dead(f inboxstore.Filter) []inboxstore.DeadMessage {
	r, err := parts.Of(s.store).Inbox.ListDeadMessages(s.Context(),
		inboxstore.ListDeadMessagesParams{Filter: f, Limit: 100})
	must(s.T, err)
	return r.Messages
}

func (s *suite[Tx]) replay(m *outbox.Message) {
	_, err := parts.Of(s.store).Inbox.ReplayDeadMessages(s.Context(),
		inboxstore.ReplayDeadMessagesParams{Consumer: "books", IDs: []outbox.ID{m.ID}})
	must(s.T, err)
}

// expect redelivers m, and expects an inbox.Outcome or an error.
func expect(t *testing.T, h inbox.Handler, m *outbox.Message, want any) {
	t.Helper()
	got, err := h.Handle(inbox.ContextWithRedelivery(t.Context()), m)
	if wanted, fails := want.(error); fails && !errors.Is(err, wanted) || !fails && got != want {
		t.Fatalf("got %v, %v, want %v", got, err, want)
	}
}

func equal(t *testing.T, name string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%s: got %v, want %v", name, got, want)
	}
}
