package pgcatalog

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
)

// ordering holds the SQL expressions that recover the order of a table's rows after a move.
type ordering struct {
	key     string // is equal for the rows that must keep their order
	waiting string // selects the rows whose order still matters
	movable string // selects those of them that can take another number
	time    string // is greater for a row that was written after the move than for a copied row
	foreign string // is true if the row was certainly first written on another server
	// unproven is true unless the row was certainly first written on this server, or its time is
	// expected to be out of order.
	unproven string
}

// writer is xmin, the transaction that wrote this version of a row, extended to 64 bits. A copy
// keeps the column xid but gets a new xmin. On one server, xid never exceeds writer.
const writer = "(next_xid - ((next_xid - xmin::text::bigint) & 4294967295))"

func microseconds(column string) string {
	return "(extract(epoch FROM " + column + ") * 1000000)::bigint"
}

// The kinds of table, each named after a column by which sequencesQuery recognises the table.
const events, delayed, messages, jobs = "interrupted", "due_at", "blocking", "unique_while"

var orderings = map[string]ordering{
	// An event has the time at which its transaction began, so times alone do not give the order.
	events: {
		key: "key", waiting: "true", movable: "true", time: microseconds("created_at"),
		foreign:  "xid::text::bigint > " + writer,
		unproven: "xid::text::bigint <> " + writer + " AND replays IS NULL",
	},
	// Numbers order only the events that are due together, and no time of writing is stored.
	delayed: {
		key: "(key, due_at)", waiting: "true", movable: "true", time: writer,
		foreign: "xid::text::bigint > " + writer, unproven: "false",
	},
	messages: {
		key: "(consumer, key)", waiting: "true", movable: "true", time: microseconds("died_at"),
		foreign: "false", unproven: "false",
	},
	// A job has the time of its own statement. A runner knows a running job by its number.
	jobs: {
		key: "(queue, key)", waiting: "state IN ('ready', 'blocked', 'running')",
		movable: "state <> 'running'", time: microseconds("created_at"),
		foreign: "false", unproven: "true",
	},
}

// classifyRows defines "classified", in which late marks the rows that were written after a move.
// The rows above the sequence's value and the foreign rows were copied, and so they date the move.
const classifyRows = `
	stored AS (
		SELECT {column} AS number, {key} AS key, {time} AS time, {movable} AS movable,
			{column} > issued OR {foreign} AS copied, {unproven} AS unproven
		FROM {table}, (
			SELECT last_value - (NOT is_called)::integer AS issued,
				pg_snapshot_xmax(pg_current_snapshot())::text::bigint AS next_xid
			FROM {sequence} LIMIT 1) AS server
		WHERE key <> '' AND {waiting}
	), move AS MATERIALIZED (
		SELECT greatest(max(time), {movedAt}) AS moved_at,
			max(number) FILTER (WHERE {movedAt} IS NULL) AS last_copied
		FROM stored WHERE copied
	), classified AS (
		SELECT stored.*, (time > moved_at OR number > last_copied) IS TRUE AS late FROM stored, move
	)`

const examineQuery = `WITH` + classifyRows + `, compared AS (
		SELECT time, NOT late AND bool_or(late AND movable) OVER earlier AS overtaken,
			unproven AND max(time) FILTER (WHERE movable) OVER earlier > time + {margin} AS doubtful
		FROM classified WINDOW earlier AS (PARTITION BY key ORDER BY number))
	SELECT json_build_object('moved', (SELECT moved_at FROM move),
		'overtaken', count(*) FILTER (WHERE overtaken),
		'doubtful', count(*) FILTER (WHERE doubtful))::text
	FROM compared`

// Order describes the waiting rows of a table that are numbered after a newer row of their key.
type Order struct {
	// Overtaken counts the copied rows that follow a row that was written after the move.
	Overtaken int
	// Doubtful counts the rows that follow a row with a later time. A move can cause that, but so
	// can concurrent writers, or a clock that was set back.
	Doubtful int
	// MovedAt is the time of the newest copied row, or zero if that time is unknown.
	MovedAt time.Time
}

// Examine scans the sequence's table. If movedAt is not zero, the rows up to that time count as
// copied. Times that differ by no more than margin are not doubtful.
func (s Sequence) Examine(
	ctx context.Context, store eventstore.Postgres, movedAt time.Time, margin time.Duration,
) (Order, error) {
	var found struct {
		Order
		Moved int64
	}
	query := s.expand(examineQuery, movedAt, "{margin}", fmt.Sprint(margin.Microseconds()))
	text, err := store.QuerySchema(ctx, query)
	if err == nil {
		err = json.Unmarshal([]byte(text), &found)
	}
	if err != nil {
		return Order{}, fmt.Errorf("check the order of %s: %w", s.Table, err)
	}
	if found.Moved != 0 && s.Kind != delayed {
		found.MovedAt = time.UnixMicro(found.Moved).UTC()
	}
	return found.Order, nil
}

// expand fills in a statement's placeholders. The pairs give further placeholders and their values.
func (s Sequence) expand(statement string, movedAt time.Time, pairs ...string) string {
	o, moved := orderings[s.Kind], "NULL::bigint"
	if !movedAt.IsZero() && s.Kind != delayed {
		moved = fmt.Sprint(movedAt.UnixMicro())
	}
	return strings.NewReplacer(append(pairs,
		"{table}", s.Table, "{column}", s.Column, "{sequence}", s.Name, "{movedAt}", moved,
		"{key}", o.key, "{waiting}", o.waiting, "{movable}", o.movable, "{time}", o.time,
		"{foreign}", o.foreign, "{unproven}", o.unproven)...).Replace(statement)
}
