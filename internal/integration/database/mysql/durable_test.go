//go:build servers

package mysql_test

import (
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outboxtest"
)

// durableWorld returns a world on a server of its own, and a function that changes that server.
func durableWorld(t *testing.T) (_ *world, set func(name, value string)) {
	server := mysqlenv.Private(t,
		mysqlenv.Config{Flavour: mysqlenv.Default(), Durable: true, Binlog: true})
	w := worldIn(t, server.New(t), "plain")
	return w, func(name, value string) {
		_, err := server.Admin.Exec("SET GLOBAL " + name + " = " + value)
		w.must(err)
	}
}

// command runs a command line, checks its exit code, and returns its output.
func (w *world) command(line string, wantCode int) string {
	w.Helper()
	var out strings.Builder
	code := operate.Run(w.Context(), servicetest.OnStore(w.store),
		operate.Process{Args: strings.Fields(line), Stdout: &out, Stderr: &out})
	if code != wantCode {
		w.Errorf("%s: got the exit code %d, want %d:\n%s", line, code, wantCode, &out)
	}
	return out.String()
}

func TestServerThatCanLoseCommitsNeedsTheSwitch(t *testing.T) {
	t.Parallel()
	base, set := durableWorld(t)
	use := func(options ...string) (transacted, joined error) {
		store := base.with(options...).store
		transacted = store.Transact(t.Context(), func(*sql.Tx) error { return nil })
		_, joined = parts.Of(store).Join(t.Context(),
			eventstore.JoinParams{Relay: uuid.New(), Lease: patience})
		return transacted, joined
	}
	base.must(errors.Join(use()))

	for name, value := range map[string]string{
		"innodb_flush_log_at_trx_commit": "2", "sync_binlog": "0",
	} {
		set(name, value)
		transacted, joined := use()
		base.fails(transacted, name+" is "+value)
		base.fails(joined, "@outboxgen_accept_loss=1")
		base.equal("the refusal is final", errors.Is(joined, eventstore.ErrUnusable), false)
		base.must(errors.Join(use("@outboxgen_accept_loss=1")))
		set(name, "1")
	}
}

func TestCommandsThatOnlyReadRunWithAnUnsuitableSetting(t *testing.T) {
	t.Parallel()
	base, set := durableWorld(t)
	for _, setting := range []struct{ name, bad, good string }{
		{"innodb_flush_log_at_trx_commit", "2", "1"}, {"auto_increment_increment", "2", "1"},
	} {
		set(setting.name, setting.bad)
		w := base.with()
		for _, line := range []string{"status", "events list", "dead list"} {
			w.command(line, operate.ExitOK)
		}
		out := w.command("verify", operate.ExitProblems)
		w.equal(out, strings.Contains(out, setting.name+" is "+setting.bad), true)
		set(setting.name, setting.good)
	}
}

func TestLossySettingPausesTheWorkUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	w, set := durableWorld(t)
	broker := new(outboxtest.RecordingPublisher)
	w.relay(w.store, broker)
	w.enqueue(thing("a", 1))
	w.awaitSettled()

	// A service makes this check regularly.
	set("innodb_flush_log_at_trx_commit", "2")
	_, err := parts.Of(w.store).Inspect(t.Context(), eventstore.InspectParams{})
	w.fails(err, "innodb_flush_log_at_trx_commit is 2")
	w.fails(w.store.Transact(t.Context(), succeed), "can lose commits")
	_, err = parts.Of(w.store).Check(t.Context(), eventstore.CheckParams{Relay: uuid.New()})
	w.fails(err, "can lose commits")
	w.enqueue(thing("a", 2))

	set("innodb_flush_log_at_trx_commit", "1")
	w.must(w.store.Transact(t.Context(), succeed))
	w.awaitSettled()
	w.equal("events", w.published(broker, 2)["a"][:2], []int{1, 2})
}
