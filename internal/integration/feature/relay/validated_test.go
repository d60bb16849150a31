//go:build servers

package relay_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/plain/events"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// handWritten is an event whose type and key did not come from a catalogue.
type handWritten struct {
	events.ThingHappenedV1
	eventType outbox.EventType
}

func (e handWritten) EventType() outbox.EventType { return e.eventType }

// randomEvent returns an event that is at or just beyond the limits of the table's rules.
func randomEvent(r *rand.Rand) handWritten {
	pick := func(valid []string, invalid ...string) string {
		if r.IntN(6) == 0 {
			return invalid[r.IntN(len(invalid))]
		}
		return valid[r.IntN(len(valid))]
	}
	longest := strings.Repeat("é", 512)
	e := handWritten{
		eventType: events.ThingHappenedV1{}.EventType(),
		Entity:    pick([]string{"k", longest}, longest+"x", "\x00"),
	}
	e.eventType.Topic = pick([]string{"things", " "}, "")
	e.eventType.Version = []int{1, 1, 1, 2, math.MaxInt32, 0, -1}[r.IntN(7)]
	e.eventType.Name = pick([]string{"a", "z9._", "thing.happened", strings.Repeat("x", 100)},
		"", "9a", "_a", ".a", "Ab", "a\n", "aéa", strings.Repeat("x", 101),
		"a"+string(rune(1+r.IntN(127)))+"a")
	return e
}

func TestOnlyRowsThatMeetTheRulesSkipTheServersCheck(t *testing.T) {
	t.Parallel()
	w, ctx, r := newWorld(t), t.Context(), rand.New(rand.NewPCG(111, 0))
	options := [][]outbox.EnqueueOption{
		nil,
		{outbox.WithHeader("n", "7"), outbox.WithHeader("o", `{"a": null}`)},
		{outbox.WithHeader("q", `", "r": 7, "s": "`), outbox.WithID(outbox.ID{1})},
		{outbox.After(time.Hour), outbox.HoldingKey()},
	}

	refusedInGo, refusedByServer := 0, 0
	for range 400 {
		e := randomEvent(r)
		err := pgx.BeginFunc(ctx, w.pool, func(tx pgx.Tx) (err error) {
			if r.IntN(3) == 0 {
				_, err = w.store.Enqueue(ctx, tx, e, thing("k", 1))
			} else {
				_, err = w.store.EnqueueVersions(ctx, tx, []events.Event{e},
					options[r.IntN(len(options))]...)
			}
			return err
		})
		var invalid *outbox.EventError
		switch {
		case errors.As(err, &invalid):
			refusedInGo++
		case isCode(err, "23514"):
			refusedByServer++
		default:
			w.must(err)
		}
	}

	// outbox_readable fails for a row that breaks a rule.
	stored := query[int](w, `SELECT count(*) FROM outbox WHERE
		outbox_readable(seq, shard, type, version, topic, key, headers, attempts, created_at)`)
	w.equal("valid rows that the server had to check",
		query[int](w, `SELECT count(*) FROM outbox WHERE NOT validated`), 0)
	if min(stored, refusedInGo, refusedByServer) < 20 {
		t.Errorf("got %d rows, %d refusals in Go and %d by the server, want many of each",
			stored, refusedInGo, refusedByServer)
	}
}

func TestAnEditOfAValidatedRowIsChecked(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.enqueue(thing("k", 1))
	_, err := w.pool.Exec(t.Context(), `UPDATE outbox SET topic = '' WHERE validated`)
	w.wants(err, "outbox_topic_is_given")
}

func TestAnInsertIsCheckedWhateverItsSearchPath(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const insert = `SET LOCAL search_path = ''; INSERT INTO public.outbox
		(shard, id, type, version, topic, key, payload, content_type)
		VALUES (0, gen_random_uuid(), 'thing.happened', 1, 'things', `
	w.exec(insert + `'k', '', '')`)
	_, err := w.pool.Exec(t.Context(), insert+`repeat('k', 1025), '', '')`)
	w.wants(err, "outbox_key_is_short")
}

func TestRowsAreCheckedInTheReplicationRole(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.enqueue(thing("k", 1))
	const asReplica = `SET LOCAL session_replication_role = replica; `
	for _, statement := range []string{
		`UPDATE outbox SET topic = ''`,
		`INSERT INTO outbox (shard, id, type, version, topic, key, payload, content_type)
			VALUES (0, gen_random_uuid(), 'thing.happened', 1, '', 'k', '', '')`,
	} {
		_, err := w.pool.Exec(t.Context(), asReplica+statement)
		w.wants(err, "outbox_topic_is_given")
	}
}
