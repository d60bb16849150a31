//go:build servers

package mysql_test

import (
	"context"
	"database/sql"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

func TestStoreLeavesAFormerPrimary(t *testing.T) {
	t.Parallel()
	ctx, old := t.Context(), mysqlenv.Private(t, mysqlenv.Config{Binlog: true})
	var address atomic.Value
	address.Store(old.Addr())
	database := old.New(t)
	mysql.RegisterDialContext(database.Name, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address.Load().(string))
	})
	database.DSN = strings.Replace(database.DSN, "@tcp(", "@"+database.Name+"(", 1)
	w := worldIn(t, database, "plain")
	w.pool.SetMaxOpenConns(30)
	w.pool.SetMaxIdleConns(30)
	replica, err := old.StartReplica(ctx)
	w.must(err)
	t.Cleanup(func() { _ = replica.Stop() })
	var busy []*sql.Conn // in the service's hands, after the store has used each
	for range 20 {
		_, err := parts.Of(w.store).Leave(ctx, eventstore.LeaveParams{})
		w.must(err)
		conn, err := w.pool.Conn(ctx)
		w.must(err)
		busy = append(busy, conn)
	}
	giveBack := func(n int) {
		for ; n > 0; n, busy = n-1, busy[1:] {
			w.must(busy[0].Close())
		}
	}
	setReadOnly := func(value string) {
		_, err := old.Admin.Exec("SET GLOBAL read_only = " + value)
		w.must(err)
	}
	setReadOnly("ON")
	w.must(replica.CatchUp(ctx))
	w.must(replica.Promote(ctx))
	address.Store(replica.Addr())
	w.with().enqueue(thing("k", 0))

	giveBack(14)
	w.fails(w.join(), "read_only")
	relay := storage.ID{7}
	_, err = parts.Of(w.store).Join(ctx, eventstore.JoinParams{Relay: relay, Lease: patience})
	w.must(err)
	w.exec("INSERT IGNORE INTO outbox_slow VALUES (1, 1)")
	shard := eventstore.ShardRead{Limit: 1}
	w.must(w.pool.QueryRow("SELECT shard FROM outbox").Scan(&shard.Shard))
	for _, readOnly := range []string{"ON", "OFF"} {
		setReadOnly(readOnly)
		giveBack(1)
		read, err := parts.Of(w.store).Read(ctx,
			eventstore.ReadParams{Shards: []eventstore.ShardRead{shard}, MaxBytes: 1 << 20})
		w.equal("events and error", []any{len(read.Items), err}, []any{1, nil})
		giveBack(1)
		mark, err := parts.Of(w.store).Watermark(ctx, eventstore.WatermarkParams{})
		w.equal("late event and error", []any{mark.Late, err}, []any{true, nil})
		giveBack(1)
		_, err = parts.Of(w.store).Check(ctx, eventstore.CheckParams{Relay: relay})
		w.must(err)
	}
}

func TestRestartChangesTheIncarnation(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Flavour: mysqlenv.Default(), Durable: true})
	w, relay := worldIn(t, server.New(t), "plain"), storage.ID{1}
	_, err := parts.Of(w.store).Join(t.Context(),
		eventstore.JoinParams{Relay: relay, Lease: patience})
	w.must(err)
	incarnation := func() string {
		r, err := parts.Of(w.store).Check(t.Context(), eventstore.CheckParams{Relay: relay})
		w.must(err)
		return r.Incarnation
	}
	before := incarnation()
	eventually.True(w, "the server is older than its clock's resolution", func() bool {
		return w.count("DUAL WHERE (UUID_SHORT() >> 24 & 0xffffffff) < UNIX_TIMESTAMP()") == 1
	})
	w.equal("without a restart", incarnation(), before)
	server.Kill()
	w.must(server.Restart(t.Context()))
	w.equal("changed", incarnation() != before, true)
}

func TestInsertThatStallsBeforeItsRowExistsIsNotSkipped(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), new(outboxtest.RecordingPublisher)
	// The first row reserves both seqs, and the second one waits for the gate.
	w.exec("CREATE TRIGGER stall BEFORE INSERT ON outbox FOR EACH ROW BEGIN " +
		"IF NEW.key = 'late' THEN DO GET_LOCK(CONCAT(DATABASE(), 'arrived'), 0); " +
		"DO GET_LOCK(DATABASE(), 50); DO RELEASE_ALL_LOCKS(); END IF; END")
	gate := w.begin()
	_, err := gate.Exec("DO GET_LOCK(DATABASE(), 0)")
	w.must(err)
	late, inserted := w.begin(), make(chan error)
	go func() {
		_, err := w.store.Enqueue(t.Context(), late, thing("first", 0), thing("late", 1))
		inserted <- err
	}()
	eventually.True(w, "the INSERT stalls", func() bool {
		return w.count("DUAL WHERE IS_USED_LOCK(CONCAT(DATABASE(), 'arrived'))") == 1
	})
	await := w.watch(p)
	w.enqueue(thing("other", 0))
	await(3)
	_, err = gate.Exec("DO RELEASE_ALL_LOCKS()")
	w.must(err)
	w.must(<-inserted)
	_, err = late.Exec("DELETE FROM outbox WHERE seq = 1") // the row that a dirty read has seen
	w.must(err)
	w.must(late.Commit())
	w.enqueue(thing("late", 2))
	w.equal("order", w.published(p, 3)["late"], []int{1, 2})
	eventually.True(w, "the report is deleted", func() bool {
		_, err := parts.Of(w.store).Maintain(t.Context(), eventstore.MaintainParams{})
		return err == nil && w.count("outbox_slow") == 0
	})
}

func TestClaimsWorkIfTheServerRefusesToPrepareThem(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Flavour: mysqlenv.Default()})
	w := worldIn(t, server.New(t), "plain").with("interpolateParams=true")
	w.pool.SetMaxOpenConns(1)
	w.deliverTwice(2)
	_, err := server.Admin.Exec("SET GLOBAL max_prepared_stmt_count = 0")
	w.must(err)
	w.pool.SetMaxIdleConns(0) // closes the connection that has the statement
	w.pool.SetMaxIdleConns(1)
	w.deliverTwice(3)
	w.equal("preparations", w.sessionStatus("Com_stmt_prepare") <= 1, true)
	w.with("interpolateParams=true").deliverTwice(2)
}
