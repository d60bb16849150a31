package fault

import (
	"context"
	"sync/atomic"
	"time"
)

// Judge decides whether the failures of one store's work use attempts. It is safe for concurrent
// use.
//
// A failure that could be the database's is free if the store's own statements failed during the
// attempt, or fail now. Otherwise the store is healthy, and the failure is a strike against the
// work. Its cause says how many strikes in a row are free.
type Judge struct {
	// Engine is that of the store. It must be set before the store is used, as must Connect.
	Engine Engine
	// Connect opens a connection outside the store's pool, which the handlers may have exhausted.
	// It is nil if the database has no server.
	Connect func(context.Context) (Probe, error)

	outage   moment // the last failure of the store's own statements
	fullDisk moment // the last sign of a full disk
	witness  witness
	strikes  strikeTable
}

// NewJudge returns the Judge of a store that has no server yet.
func NewJudge() *Judge { return &Judge{witness: witness{turn: make(chan struct{}, 1)}} }

// moment is the last time at which something happened, if it ever did.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) set(t time.Time) { m.at.Store(&t) }

func (m *moment) isSince(t time.Time) bool {
	at := m.at.Load()
	return at != nil && !at.Before(t)
}

// Failure describes a failed attempt.
type Failure struct {
	Err   error
	Cause Cause
	Began time.Time // when the attempt began
}

// freeStrikes returns how many failures in a row cost nothing although the store is healthy.
// Healthy work can lose several conflicts, and one connection can break by itself.
func freeStrikes(cause Cause) int {
	switch cause {
	case Conflict:
		return 10
	case Connection, Resources, Storage:
		return 3
	}
	return 0
}

// ChargeStored reports whether a failure uses an attempt, for work that keeps its own number of
// strikes. It returns the new number. It can wait for the database, even if ctx has ended.
func (j *Judge) ChargeStored(ctx context.Context, f Failure, stored int) (usesAttempt bool, _ int) {
	ctx = context.WithoutCancel(ctx)
	strikes, free := stored+1, freeStrikes(f.Cause)
	// An outage ends a row of strikes. One of them stays, so that the next attempt is watched.
	afterOutage := min(stored, 1)

	switch {
	case f.Cause == Own:
		return true, 0
	case f.Cause == Store:
		return false, afterOutage
	case f.Cause == FullDisk: // small writes still succeed, so the store cannot tell
		j.fullDisk.set(time.Now())
		return false, afterOutage
	case f.Cause != Conflict && j.hasOutage(ctx, f):
		return false, afterOutage
	case free == 0:
		return true, 0
	case strikes <= free:
		return false, strikes
	case f.Cause == Storage && j.lacksRoom(ctx, strikes > free+1):
		return false, afterOutage
	}
	return true, strikes
}

// NoteFailure records the result of one of the store's own statements, outside any transaction in
// which a handler has run. A timeout is no evidence, because the statement may have waited for a
// handler's lock or connection.
func (j *Judge) NoteFailure(cause Cause) {
	switch cause {
	case Own, Timeout, Conflict:
		return
	case FullDisk, Storage:
		j.fullDisk.set(time.Now())
	}
	j.outage.set(time.Now())
}

// HasMetFullDisk reports whether a write has failed for lack of room since the given time.
func (j *Judge) HasMetFullDisk(since time.Time) bool { return j.fullDisk.isSince(since) }
