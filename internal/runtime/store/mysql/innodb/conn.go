package innodb

import (
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/mysql/autoinc"
)

// Querier is a pool, connection or transaction, as sqlc's code uses it.
type Querier interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	PrepareContext(context.Context, string) (*sql.Stmt, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

// Conn runs the store's statements. It times every INSERT into the outbox, as package autoinc
// requires.
type Conn struct {
	Querier
	Prefix string // of the table names
	// ReportSlow records, in the same transaction, that the INSERT of a range of seqs was slow.
	ReportSlow func(ctx context.Context, first, last int64) error
}

// ExecContext implements Querier.
func (c Conn) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	start := time.Now()
	result, err := execOn(ctx, c.Querier, query, args)
	took := elapsedSince(start)
	if p := placesOf(c.Querier); p != nil && err == nil {
		err = p.noteInsert(query, args, result, start)
	}
	if err != nil || took < autoinc.SlowInsert ||
		!strings.Contains(query, "INSERT INTO `"+c.Prefix+"outbox` ") {
		return result, err
	}
	return result, c.report(ctx, query, result)
}

// elapsedSince asks both clocks. The monotonic one stops while a machine is suspended, and the wall
// clock can be set back.
func elapsedSince(start time.Time) time.Duration {
	return max(time.Since(start), time.Since(start.Round(0)))
}

// report calls ReportSlow. The seqs of INSERT … VALUES are evenly spaced, so it does not read the
// outbox in a user's transaction: that would start its snapshot or, at SERIALIZABLE, lock the end
// of the table.
func (c Conn) report(ctx context.Context, insert string, result sql.Result) error {
	first, err := result.LastInsertId()
	if err != nil || first == 0 {
		return err
	}
	rows, err := result.RowsAffected()
	if err != nil {
		return err
	}
	query := fmt.Sprintf("SELECT %d + %d * @@auto_increment_increment", first, rows-1)
	if !strings.Contains(insert, "VALUES") {
		query = "SELECT MAX(seq) FROM `" + c.Prefix + "outbox`"
	}
	var last int64
	if err := c.Querier.QueryRowContext(ctx, query).Scan(&last); err != nil {
		return err
	}
	return c.ReportSlow(ctx, first, last)
}

// QueryContext implements Querier.
func (c Conn) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	query, args = bind(query, args)
	began := time.Now()
	rows, err := c.Querier.QueryContext(ctx, query, args...)
	dropIdleAfter(ctx, c.Querier, began, err)
	return rows, err
}

// QueryRowContext implements Querier.
func (c Conn) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	query, args = bind(query, args)
	began := time.Now()
	row := c.Querier.QueryRowContext(ctx, query, args...)
	dropIdleAfter(ctx, c.Querier, began, row.Err())
	return row
}

// maxHexBytes limits the binary values that are sent in hex, which doubles their share of
// max_allowed_packet. MySQL 9 cannot list its sessions while a statement is not valid UTF-8.
const maxHexBytes = 1 << 20

// bind writes numbers and ids into a query, so that the relay's statements take one round trip and
// lists can exceed 65,535 values. Text and payloads remain parameters, sent as bytes so that no
// character set applies.
func bind(query string, args []any) (_ string, rest []any) {
	const idSize = 16
	hasPayload := strings.Contains(query, "payload") // which may have the size of an id
	text := make([]byte, 0, len(query)+8*len(args))
	for _, arg := range args {
		var before string
		before, query, _ = strings.Cut(query, "?")
		text = append(text, before...)
		switch v := arg.(type) {
		case int64:
			text = strconv.AppendInt(text, v, 10)
			continue
		case []byte:
			if len(v) == idSize && !hasPayload {
				text = append(hex.AppendEncode(append(text, "X'"...), v), '\'')
				continue
			}
		case string:
			arg = []byte(v)
		case *string:
			if v != nil {
				arg = []byte(*v)
			}
		}
		if v, ok := arg.([]byte); ok && len(v) <= maxHexBytes && !utf8.Valid(v) {
			text, rest = append(text, "UNHEX(?)"...), append(rest, hex.AppendEncode(nil, v))
			continue
		}
		text, rest = append(text, '?'), append(rest, arg)
	}
	return string(append(text, query...)), rest
}

// Delete deletes rows by their integer primary key. If ids is not empty, each row's id must match
// too. DELETE … IN would wait for other transactions' inserts, and sqlc cannot parse JSON_TABLE.
func (c Conn) Delete(
	ctx context.Context, table, column string, keys []int64, ids [][]byte,
) (int64, error) {
	if len(keys) == 0 {
		return 0, nil
	}
	list, _ := json.Marshal(keys) // cannot fail on numbers
	query := fmt.Appendf(nil, "DELETE t FROM JSON_TABLE('%s', '$[*]' COLUMNS "+
		"(place FOR ORDINALITY, k BIGINT PATH '$')) j "+
		"STRAIGHT_JOIN `%s` t FORCE INDEX (PRIMARY) ON t.%s = j.k", list, c.Prefix+table, column)
	if len(ids) > 0 {
		query = append(query, " WHERE t.id = SUBSTR(X'"...)
		for _, id := range ids {
			query = hex.AppendEncode(query, id)
		}
		query = append(query, "', j.place * 16 - 15, 16)"...)
	}
	result, err := c.Querier.ExecContext(ctx, string(query))
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// CopyToDead copies events to outbox_dead, which must have none of their ids. Like Delete, it joins
// a JSON_TABLE, so that it locks no other rows. MySQL refuses to lock that table, and MariaDB lacks
// FOR UPDATE OF, so that clause is in a comment which only MySQL executes.
func (c Conn) CopyToDead(ctx context.Context, letters []eventstore.DeadLetterMove) error {
	var numbers [][2]int64
	var ids []byte
	var texts, classes []any
	for _, d := range letters {
		numbers = append(numbers, [2]int64{d.Seq, int64(d.Attempts)})
		ids = append(ids, d.Event[:]...)
		texts = append(texts, d.Error)
		classes = append(classes, d.ErrorClass.StoredWith(d.Error))
	}
	list, _ := json.Marshal(numbers) // cannot fail on numbers

	const copied = "shard, id, type, version, topic, `key`, payload, content_type, headers, " +
		"causation_id, policy, created_at, replays"
	_, err := c.ExecContext(ctx, fmt.Sprintf(
		"INSERT INTO `%[1]soutbox_dead` (%[2]s, seq, attempts, last_error, error_class) "+
			"SELECT %[2]s, COALESCE(origin, seq), j.n, ELT(j.place%[3]s), ELT(j.place%[3]s) "+
			"FROM JSON_TABLE('%[4]s', '$[*]' COLUMNS "+
			"(place FOR ORDINALITY, k BIGINT PATH '$[0]', n INT PATH '$[1]')) j "+
			"STRAIGHT_JOIN `%[1]soutbox` o FORCE INDEX (PRIMARY) ON o.seq = j.k "+
			"WHERE o.id = SUBSTR(X'%[5]x', j.place * 16 - 15, 16) FOR UPDATE /*!80019 OF o */",
		c.Prefix, copied, strings.Repeat(", CAST(? AS BINARY)", len(texts)), list, ids),
		append(texts, classes...)...)
	return err
}
