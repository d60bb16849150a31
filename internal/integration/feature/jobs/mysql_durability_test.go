//go:build servers

package jobs_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outboxgen/outboxgen/internal/fixtures"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testenv/mysqlenv"
	"github.com/outboxgen/outboxgen/internal/testutil/eventually"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

// lossLog notices that a runner has reported a setting that loses commits.
type lossLog struct{ isReported atomic.Bool }

func (l *lossLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "innodb_flush_log_at_trx_commit is 2") {
		l.isReported.Store(true)
	}
	return len(line), nil
}

func TestRunnerWaitsWhileMySQLCanLoseCommits(t *testing.T) {
	t.Parallel()
	server := mysqlenv.Private(t, mysqlenv.Config{Flavour: mysqlenv.Default(), Durable: true})
	db := server.New(t)
	w, other := open(t, mysqlScheme+db.DSN), open(t, mysqlScheme+db.DSN)
	w.must(db.Run(t.Context(), fixtures.Schema("mysql/payments")))
	setFlush := func(value string) {
		_, err := server.Admin.Exec("SET GLOBAL innodb_flush_log_at_trx_commit = " + value)
		w.must(err)
	}

	var runs atomic.Int64
	var log lossLog
	config := jobs.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	runner, err := jobs.NewRunner(w.store, config, jobs.Queue{Name: "q", Routes: []jobs.Route{{
		Type: reminder.OutboxJob().Type,
		Run:  func(context.Context, *jobs.Attempt, jobs.Args) error { runs.Add(1); return nil },
	}}})
	w.must(err)
	servicetest.Go(t, runner.Run)
	other.enqueue(reminder)
	eventually.Equal(t, "finished jobs", func() int { return runner.Stats().Done }, 1)

	// The store of other has not read the new setting, so it can still enqueue.
	setFlush("2")
	eventually.True(t, "the runner reports the setting", log.isReported.Load)
	other.enqueue(reminder)
	w.want("the check fails", parts.Of(w.store).Jobs.Check(t.Context()) != nil, true)
	w.want("runs during the pause", runs.Load(), 1)

	setFlush("1")
	eventually.Equal(t, "finished jobs", func() int { return runner.Stats().Done }, 2)
}
