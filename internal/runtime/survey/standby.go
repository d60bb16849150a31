package survey

import (
	"context"
	"errors"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/replication"
	"github.com/outboxgen/outboxgen/internal/runtime/waits"
)

// StandbyReason describes what CommitsWait has found.
const StandbyReason = "commits wait for a synchronous standby that does not answer; running " +
	"processes continue when replication is restored"

// standbyTimeout is how long a standby may take to confirm a commit.
const standbyTimeout = 2 * time.Second

// standbyTries is how often a standby must miss that time. A pause of this process or of the server
// can cause a single delay.
const standbyTries = 2

// CommitsWait reports whether the database answers, but its commits wait for a standby.
func CommitsWait(ctx context.Context, store *parts.Store) bool {
	if semiSync := store.MySQL; semiSync != nil {
		return semiSyncWaits(ctx, semiSync)
	}
	for range standbyTries {
		if !barrierWaits(ctx, store.Barrier) {
			return false
		}
	}
	return true
}

// barrierWaits makes a commit on PostgreSQL. The server's own list of waiting sessions would need
// a grant, and is empty while no process commits.
func barrierWaits(ctx context.Context, barrier *replication.Barrier) bool {
	ask, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	if barrier.Refresh(ask) != nil || !barrier.WasSynchronous() {
		return false
	}

	write, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	if !errors.Is(barrier.Wait(write), replication.ErrNotConfirmed) || write.Err() == nil {
		return false
	}

	read, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	return barrier.Refresh(read) == nil
}

// semiSyncWaits reports whether MySQL's commits wait, and no replica confirms any for some time.
func semiSyncWaits(ctx context.Context, store parts.MySQL) bool {
	read := func() (confirmed string, isWaiting bool) {
		values, _ := store.ReadSemiSync(ctx) // other reads report an outage
		hasWaiters := values["wait_sessions"] != "0"
		waitsForNobody := values["clients"] == "0" && values["wait_no_slave"] != "OFF" &&
			values["wait_no_replica"] != "OFF"
		return values["yes_tx"], values["status"] == "ON" && (hasWaiters || waitsForNobody)
	}

	before, isWaiting := read()
	if !isWaiting || !waits.Sleep(ctx, standbyTimeout) {
		return false
	}
	after, isWaiting := read()
	return isWaiting && after == before
}

// staleStandby is the age of a standby's data from which running processes can look absent.
const staleStandby = waitTimeout / 2

// explainLag warns that the problems were found in old data. A running service writes every few
// seconds, but old data alone could also mean that the service has stopped.
func (s *Survey) explainLag(all []Problem) []Problem {
	if s.Standby.Age <= staleStandby || !s.Standby.IsBehind && len(all) == 0 {
		return all
	}

	lag := Problem{Kind: StandbyBehind, Subject: "database", Command: "status", General: true}
	age := operation.Age(s.Standby.Age)
	if !s.Standby.IsBehind {
		lag.Reason = "this standby has applied no change for " + age + ", so it may be behind " +
			"the primary; check the other problems there"
		return append([]Problem{lag}, all...)
	}

	lag.Reason = "this standby is behind the primary, and its data is " + age + " old; ask " +
		"the primary whether work is progressing"
	kept := []Problem{lag}
	for _, p := range all {
		if !p.isSymptom() {
			kept = append(kept, p)
		}
	}
	return kept
}
