//go:build servers

package mysql_test

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
)

func TestServerThatCanLoseCommitsNeedsTheSwitch(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t,
		mysqlenv.Config{Flavour: mysqlenv.Default(), Durable: true, Binlog: true})
	base := worldIn(t, server.New(t), "plain")
	use := func(options ...string) (transacted, joined error) {
		store := base.with(options...).store
		transacted = store.Transact(t.Context(), func(*sql.Tx) error { return nil })
		_, joined = parts.Of(store).Join(t.Context(),
			eventstore.JoinParams{Relay: uuid.New(), Lease: patience})
		return transacted, joined
	}
	set := func(name, value string) {
		_, err := server.Admin.Exec("SET GLOBAL " + name + " = " + value)
		base.must(err)
	}
	base.must(errors.Join(use()))

	for name, value := range map[string]string{
		"innodb_flush_log_at_trx_commit": "2", "sync_binlog": "0",
	} {
		set(name, value)
		transacted, joined := use()
		base.fails(transacted, name+" is "+value)
		base.fails(joined, "@outboxgen_accept_loss=1")
		base.equal("the refusal is final", errors.Is(joined, eventstore.ErrUnusable), true)
		base.must(errors.Join(use("@outboxgen_accept_loss=1")))
		set(name, "1")
	}
}
