package fault

import (
	"context"
	"sync/atomic"
	"time"
)

// Probe runs the store's own statements on one connection, which it never replaces.
type Probe struct {
	// Read reads one of the store's tables.
	Read func(context.Context) error
	// WriteLarge writes so much that the database needs more room. It is nil unless the
	// engine's codes leave a full disk in doubt.
	WriteLarge func(context.Context) error
	// Close must not wait for the server.
	Close func()
}

const (
	// readTimeout limits a read, and also the opening of a connection.
	readTimeout = 5 * time.Second
	// writeTimeout limits a large write, which takes hundreds of round trips.
	writeTimeout = 30 * time.Second
	// writeValidity is how long the result of a large write can be used again; see lacksRoom.
	writeValidity = 10 * time.Second
	// witnessInterval is the time between reads while attempts are watched, so that no limit on
	// idleness ends the connection. An unwatched connection is closed after at most that time.
	witnessInterval = time.Second
)

// witness is the connection on which a Judge asks the database. It exists only while work fails.
type witness struct {
	watchers atomic.Int64

	// turn has an element during a question, so that the failures of one moment share the answer.
	turn chan struct{}

	probe       *Probe // nil without a connection
	hasAnswered bool   // the connection has completed a read
	isTicking   bool
	read        moment // the start of the last read that showed no outage
	written     moment // the start of the last large write that succeeded
}

// WatchStored keeps the Judge's connection open during an attempt, if the work has strikes. Call
// stop after the attempt has been charged.
//
// A pool replaces broken connections without an error, so a proxy that keeps cutting all of them
// would look like work that keeps breaking its own. While work with strikes runs, the Judge
// therefore keeps a connection open, whose loss shows the difference.
func (j *Judge) WatchStored(ctx context.Context, strikes int) (stop func()) {
	if strikes == 0 || j.Connect == nil {
		return func() {}
	}
	j.witness.watchers.Add(1)
	j.hasOutage(ctx, Failure{Began: time.Now()})
	return func() { j.witness.watchers.Add(-1) }
}

// hasOutage reports whether the store's own statements have failed since an attempt began. If none
// has, it sends one.
func (j *Judge) hasOutage(ctx context.Context, f Failure) bool {
	asked, w := time.Now(), &j.witness
	if j.outage.isSince(f.Began) || j.Connect == nil {
		return j.outage.isSince(f.Began)
	}

	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return false
	}
	if !j.outage.isSince(f.Began) && !w.read.isSince(asked) {
		j.read(ctx)
	}
	return j.outage.isSince(f.Began) || j.isRefusedToo(ctx, f)
}

// read asks the database, and records the answer. The caller has the witness's turn.
func (j *Judge) read(ctx context.Context) {
	began, w := time.Now(), &j.witness
	if !w.isTicking {
		w.isTicking = true
		time.AfterFunc(witnessInterval, j.tick)
	}

	if w.probe == nil {
		probe, err := j.connect(ctx)
		if err != nil {
			// A server that refuses one more connection is alive, and may never allow it.
			cause := CauseOf(err, j.Engine)
			isAlive := Find(err, j.Engine).Code != "" && cause != Down && cause != Connection
			j.noteAnswer(ctx, began, cause != Own && !isAlive)
			return
		}
		w.probe, w.hasAnswered = &probe, false
	}

	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err := w.probe.Read(limited)
	cause := j.causeWithin(limited, err)
	// A pooler whose servers are all taken accepts a new client, and then lets it wait.
	isQueued := cause == Timeout && !w.hasAnswered
	j.noteAnswer(ctx, began, cause != Own && !isQueued)
	if w.hasAnswered = err == nil; !w.hasAnswered {
		w.close()
	}
}

// noteAnswer records the result of a read, unless its caller gave up.
func (j *Judge) noteAnswer(ctx context.Context, began time.Time, isOutage bool) {
	switch {
	case ctx.Err() != nil:
	case isOutage:
		j.outage.set(time.Now())
	default:
		j.witness.read.set(began)
	}
}

// causeWithin is CauseOf for a statement with a context, whose end drivers report in many ways.
func (j *Judge) causeWithin(ctx context.Context, err error) Cause {
	if err != nil && ctx.Err() != nil {
		return Timeout
	}
	return CauseOf(err, j.Engine)
}

func (j *Judge) connect(ctx context.Context) (Probe, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return j.Connect(ctx)
}

// isRefusedToo reports whether a new connection of the store fails with the same error of the
// driver as the work. The open connections of a server outlast its refusal of new ones.
func (j *Judge) isRefusedToo(ctx context.Context, f Failure) bool {
	met := Find(f.Err, j.Engine)
	mayBeRefusal := f.Cause == Down || f.Cause == Resources || f.Cause == Unclear
	if met.Engine == "" || !mayBeRefusal {
		return false
	}

	probe, err := j.connect(ctx)
	if err == nil {
		probe.Close()
		return false
	}
	if own := Find(err, j.Engine); own.Engine == "" || own.Code != met.Code {
		return false
	}
	j.outage.set(time.Now())
	return true
}

// lacksRoom reports whether a large write fails. Such a write is costly, so a recent one is enough
// for work that has already failed on a disk with room.
func (j *Judge) lacksRoom(ctx context.Context, hasFailedWithRoom bool) bool {
	since, w := time.Now(), &j.witness
	if hasFailedWithRoom {
		since = since.Add(-writeValidity)
	}

	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	if w.probe == nil && j.Connect != nil {
		j.read(ctx)
	}
	switch {
	case w.probe == nil || w.probe.WriteLarge == nil, w.written.isSince(since):
		return false
	case j.fullDisk.isSince(since):
		return true
	}

	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	cause := j.causeWithin(ctx, w.probe.WriteLarge(ctx))
	switch cause {
	case Own, Conflict: // the role may lack a right, or another replica may be writing too
		w.written.set(began)
		return false
	case Timeout: // MySQL waits for room for its binary log
		cause = FullDisk
	}
	w.close()
	j.NoteFailure(cause)
	return true
}

// tick uses the connection while attempts are watched, and otherwise closes it.
func (j *Judge) tick() {
	w := &j.witness
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	w.isTicking = false
	if w.watchers.Load() > 0 {
		j.read(context.Background())
	} else {
		w.close()
	}
}

func (w *witness) close() {
	if w.probe != nil {
		w.probe.Close()
		w.probe = nil
	}
}
