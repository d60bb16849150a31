package innodb

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/convert"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/autoinc"
)

// renumber gives rows of the transaction new seqs, in their order, and returns their new places.
//
// Only an INSERT can draw a seq. So renumber inserts a placeholder for each row, deletes it, and
// moves the row there. A row that a rollback to a savepoint has removed matches nothing.
func (t orderedTable) renumber(
	ctx context.Context, conn Querier, rows []insertedRow,
) (moved []insertedRow, _ error) {
	began := time.Now()
	for chunk := range slices.Chunk(rows, maxJoinedRows) {
		result, err := conn.ExecContext(ctx, t.insertPlaceholders(chunk))
		if err != nil {
			return nil, err
		}
		first, err := result.LastInsertId()
		if err != nil {
			return nil, err
		}
		for n := range chunk {
			moved = append(moved, insertedRow{first: first, n: n})
		}
	}

	for from := 0; from < len(rows); from += maxJoinedRows {
		chunk := rows[from:min(from+maxJoinedRows, len(rows))]
		if err := t.move(ctx, conn, chunk, moved[from].first); err != nil {
			return nil, err
		}
	}

	// For the relay, a row exists at its new seq only now; see package autoinc.
	if t.hasJobs || elapsedSince(began) < autoinc.SlowInsert {
		return moved, nil
	}
	last := moved[len(moved)-1]
	return moved, exec(ctx, conn, fmt.Sprintf("INSERT INTO `%soutbox_slow` (first_seq, last_seq) "+
		"VALUES (%d, %d + %d * @@auto_increment_increment)",
		t.prefix, moved[0].first, last.first, last.n))
}

// insertPlaceholders returns an INSERT of rows that nothing would publish or run.
func (t orderedTable) insertPlaceholders(rows []insertedRow) string {
	columns := "(shard, id, type, version, topic, `key`, payload, content_type, policy)"
	row := "(0, X'%x', 'placeholder', 1, 'placeholder', '', '', '', 'discarded')"
	if t.hasJobs {
		columns = "(id, version, queue, type, payload, state)"
		row = "(X'%x', 1, '', '', '', 'done')"
	}
	values := convert.Map(rows,
		func(r insertedRow) string { return fmt.Sprintf(row, justAbove(r.id)) })
	return fmt.Sprintf("INSERT INTO `%s` %s VALUES %s", t.name, columns, strings.Join(values, ", "))
}

// justAbove returns an id that no job has, and that very probably follows the given one directly.
//
// Moving a job checks the unique index of ids, which locks the next entry of that index. If another
// transaction had inserted that entry, and were waiting for the same key, the two would deadlock.
// The placeholder's entry prevents that, even after its deletion.
func justAbove(id [16]byte) [16]byte {
	binary.BigEndian.PutUint64(id[8:], binary.BigEndian.Uint64(id[8:])+1<<32+rand.Uint64N(1<<40))
	return id
}

// move puts rows in the place of the placeholders of one INSERT. As in Conn.Delete, the joins lock
// no other rows. A row with an attempt has been committed by a procedure, and must stay.
func (t orderedTable) move(ctx context.Context, conn Querier, rows []insertedRow, to int64) error {
	list, _ := json.Marshal(convert.Map(rows, // cannot fail on numbers
		func(r insertedRow) [2]int64 { return [2]int64{r.first, int64(r.n)} }))
	join := fmt.Sprintf("JSON_TABLE('%s', '$[*]' COLUMNS (place FOR ORDINALITY, "+
		"k BIGINT PATH '$[0]', n BIGINT PATH '$[1]')) j STRAIGHT_JOIN `%s` t FORCE INDEX (PRIMARY)",
		list, t.name)
	newSeq := fmt.Sprintf("%d + (j.place - 1) * @@auto_increment_increment", to)

	if err := exec(ctx, conn, "DELETE t FROM "+join+" ON t.seq = "+newSeq); err != nil {
		return err
	}
	return exec(ctx, conn, "UPDATE "+join+" ON t.seq = j.k + j.n * @@auto_increment_increment "+
		"SET t.seq = "+newSeq+" WHERE t.attempts = 0")
}

// renumberRights remembers, for each table, whether a role has the rights that renumber needs.
type renumberRights struct{ byTable sync.Map }

// allow asks the server at its first call for a table.
func (r *renumberRights) allow(ctx context.Context, conn Querier, t orderedTable) (bool, error) {
	if known, ok := r.byTable.Load(t.name); ok {
		return known.(bool), nil
	}
	err := exec(ctx, conn, "UPDATE `"+t.name+"` SET seq = seq + attempts WHERE FALSE LIMIT 1")
	if err == nil {
		err = exec(ctx, conn, "DELETE FROM `"+t.name+"` WHERE FALSE LIMIT 1")
	}
	if err != nil && !is(err, tableDenied, columnDenied) {
		return false, err
	}
	r.byTable.Store(t.name, err == nil)
	return err == nil, nil
}
