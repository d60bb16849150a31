//go:build servers

package operate_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testenv/postgresenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
)

// semiSyncOn returns a function that assigns to a setting of semi-synchronous replication, whose
// name it takes without the prefix.
func semiSyncOn(t *testing.T, server *mysqlenv.Server) (set func(assignment string)) {
	prefix := "SET GLOBAL rpl_semi_sync_master_"
	if server.Flavour == mysqlenv.MySQL {
		prefix = "SET GLOBAL rpl_semi_sync_source_"
		_, err := server.Admin.Exec(
			"INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'")
		must(t, err)
	}
	return func(assignment string) {
		_, err := server.Admin.Exec(prefix + assignment)
		must(t, err)
	}
}

func TestNoCommitWaitsWithoutABinaryLog(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Durable: true})
	s := shopOnMySQL(migratedOn(t, server).Open(t))
	set := semiSyncOn(t, server)
	set("wait_point = AFTER_SYNC")
	set("timeout = 3600000")
	set("enabled = ON")

	_, err := s.place(t.Context())
	must(t, err)
	for _, line := range []string{"status", "verify"} {
		output, _ := servicetest.Try(t, s.operator(), line)
		if strings.Contains(output, "standby") || strings.Contains(output, "asynchronous") {
			t.Errorf("%s reports a problem of replication:\n%s", line, output)
		}
	}
}

func TestSemiSynchronousReplicationIsChecked(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Binlog: true, Durable: true})
	s := shopOnMySQL(migratedOn(t, server).Open(t))
	set, waitsWithoutReplica := semiSyncOn(t, server), "wait_no_slave"
	if server.Flavour == mysqlenv.MySQL {
		waitsWithoutReplica = "wait_no_replica"
	}
	wantOutput := func(line, text string, want bool) {
		t.Helper()
		output, _ := servicetest.Try(t, s.operator(), line)
		if strings.Contains(output, text) != want {
			t.Errorf("got this from %s, want %q to be in it: %t\n%s", line, text, want, output)
		}
	}
	const waitPoint = "wait_point is AFTER_COMMIT"
	const waiting = "commits wait for a synchronous standby"
	const fallenBack = "has fallen back to asynchronous"

	set("wait_point = AFTER_COMMIT")
	wantOutput("verify", waitPoint, false)
	wantOutput("verify", fallenBack, false)

	// The server has no replica, so a commit gives up waiting, and later ones no longer wait.
	set("timeout = 1")
	set("enabled = ON")
	_, err := s.place(t.Context())
	must(t, err)
	wantOutput("verify", waitPoint, true)
	wantOutput("status", waiting, false)
	set("wait_point = AFTER_SYNC")
	wantOutput("verify", "wait_point", false)
	wantOutput("verify", fallenBack, true)

	set("enabled = OFF")
	set("timeout = 3600000")
	set(waitsWithoutReplica + " = OFF")
	set("enabled = ON")
	wantOutput("status", waiting, false)

	set("enabled = OFF")
	set(waitsWithoutReplica + " = ON")
	set("enabled = ON")
	commit := servicetest.Launch(t, func(ctx context.Context) error {
		_, err := s.place(ctx)
		return err
	})
	wantOutput("status", waiting, true)
	wantOutput("verify", waiting, true)
	set("enabled = OFF")
	must(t, commit.Wait())
}

func TestStatusSaysThatItsStandbyIsBehind(t *testing.T) {
	t.Parallel()
	primary := postgresenv.StartPrivate(t, postgresenv.Config{})
	db, err := primary.CreateDatabase(t.Context())
	must(t, err)
	server, err := primary.StartStandby(t.Context(), false)
	must(t, err)
	t.Cleanup(func() { _ = server.Stop() })
	s, standby := shopOnPostgreSQL(t, db.URL), shopOnPostgreSQL(t, server.URLOf(db))
	_, err = s.db.Exec(postgresqlShopSchema)
	must(t, err)
	await := func(condition string) {
		eventually.True(t, condition, func() (holds bool) {
			return standby.db.QueryRow("SELECT "+condition).Scan(&holds) == nil && holds
		})
	}
	const behind = "this standby is behind the primary"

	await(`to_regclass('"order"') IS NOT NULL`)
	if output := standby.command(t, "status"); strings.Contains(output, behind) {
		t.Errorf("without a lag, status prints:\n%s", output)
	}

	_, err = standby.db.Exec("SELECT pg_wal_replay_pause()")
	must(t, err)
	await("pg_get_wal_replay_pause_state() = 'paused'")
	_, err = s.place(t.Context())
	must(t, err)
	await("pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn()")
	await("pg_last_xact_replay_timestamp() < now() - interval '31 s'")
	if output := standby.command(t, "status"); !strings.Contains(output, behind) {
		t.Errorf("with a lag, status prints:\n%s", output)
	}
}
