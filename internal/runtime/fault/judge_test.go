package fault

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// server is a database whose connections a test can cut, refuse or leave without an answer.
type server struct {
	mu       sync.Mutex
	cuts     int
	refusal  error
	isSilent bool
	isFull   bool

	open, opened, largeWrites int
}

func (s *server) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *server) connect(context.Context) (Probe, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != nil {
		return Probe{}, s.refusal
	}
	s.open++
	s.opened++
	cutsBefore := s.cuts

	read := func(ctx context.Context) (err error) {
		var isSilent bool
		s.change(func() {
			if isSilent = s.isSilent; s.cuts > cutsBefore {
				err = io.ErrUnexpectedEOF
			}
		})
		if isSilent {
			<-ctx.Done()
			return errors.New("interrupted")
		}
		return err
	}
	write := func(context.Context) (err error) {
		s.change(func() {
			if s.largeWrites++; s.isFull {
				err = &pgconn.PgError{Code: "53100"}
			}
		})
		return err
	}
	closeConn := func() { s.change(func() { s.open-- }) }
	return Probe{Read: read, WriteLarge: write, Close: closeConn}, nil
}

// trial is a judge with its database and one piece of work.
type trial struct {
	*testing.T
	*Judge
	*server
}

func newTrial(t *testing.T, run func(trial)) {
	synctest.Test(t, func(t *testing.T) {
		s := new(server)
		j := NewJudge()
		j.Engine, j.Connect = PostgreSQL, s.connect
		run(trial{t, j, s})
		time.Sleep(time.Minute)
		s.change(func() {
			if s.open != 0 {
				t.Errorf("got %d open connections after the failures, want 0", s.open)
			}
		})
	})
}

// fail runs an attempt that calls during and then fails, and reports whether it was charged.
func (t trial) fail(f Failure, during func()) bool {
	time.Sleep(3 * witnessInterval / 2)
	f.Began = time.Now()
	defer t.Watch(t.Context(), Work{})()
	time.Sleep(time.Millisecond)
	during()
	time.Sleep(time.Millisecond)
	return t.Charge(t.Context(), Work{}, f)
}

// firstCharged returns the number of the first failure that uses an attempt, or 0 if none does.
func (t trial) firstCharged(f Failure, during func()) int {
	for run := 1; run <= 20; run++ {
		if t.fail(f, during) {
			return run
		}
	}
	return 0
}

func TestStoresOwnStatementsDecideWhetherAFailureIsFree(t *testing.T) {
	causes := []Cause{
		Own, Timeout, Unclear, Down, Connection, Resources, Storage, FullDisk, Conflict, Store,
	}
	healthy := []int{1, 1, 1, 1, 4, 4, 4, 0, 11, 0}
	failing := []int{1, 0, 0, 0, 0, 0, 0, 0, 11, 0}
	refuse := func(err error) func(trial) {
		return func(t trial) { t.change(func() { t.refusal = err }) }
	}
	for name, c := range map[string]struct {
		during func(trial)
		want   []int // for each cause
	}{
		"the store is healthy": {func(trial) {}, healthy},
		"other work fails too": {func(t trial) {
			other := Work{Handler: time.Now().String()}
			t.Charge(t.Context(), other, Failure{Cause: Resources, Began: time.Now()})
		}, healthy},
		"a statement timed out":  {func(t trial) { t.NoteFailure(Timeout) }, healthy},
		"a statement was denied": {func(t trial) { t.NoteFailure(Own) }, healthy},
		"a statement failed":     {func(t trial) { t.NoteFailure(Connection) }, failing},

		"the server is down":        {refuse(&net.OpError{Err: io.EOF}), failing},
		"the server is starting":    {refuse(&pgconn.PgError{Code: "57P03"}), failing},
		"the role has a limit":      {refuse(&pgconn.PgError{Code: "53300"}), healthy},
		"the pool cannot be copied": {refuse(errors.ErrUnsupported), healthy},
		"a pooler has no server free": {
			func(t trial) { t.change(func() { t.isSilent = true }) }, healthy,
		},
		"every connection is cut": {
			func(t trial) { t.change(func() { t.cuts++ }) }, []int{1, 1, 1, 1, 0, 0, 0, 0, 11, 0},
		},
		"a large write fails": {
			func(t trial) { t.change(func() { t.isFull = true }) },
			[]int{1, 1, 1, 1, 4, 4, 0, 0, 11, 0},
		},
	} {
		for n, cause := range causes {
			newTrial(t, func(t trial) {
				got := t.firstCharged(Failure{Cause: cause}, func() { c.during(t) })
				if got != c.want[n] {
					t.Errorf("%s, cause %v: failure %d is charged first, want %d",
						name, cause, got, c.want[n])
				}
			})
		}
	}
}

func TestOutageBeforeAnAttemptExcusesNothing(t *testing.T) {
	newTrial(t, func(t trial) {
		t.NoteFailure(Connection)
		if !t.fail(Failure{Cause: Unclear}, func() {}) {
			t.Error("the failure was free")
		}
	})
}

func TestOutageEndsARowOfStrikes(t *testing.T) {
	newTrial(t, func(t trial) {
		run := 0
		got := t.firstCharged(Failure{Cause: Connection}, func() {
			if run++; run == 4 {
				t.NoteFailure(Connection)
			}
		})
		if got != 7 {
			t.Errorf("failure %d is charged first, want 7", got)
		}
	})
}

func TestRefusalIsFreeWhileTheStoreIsRefusedInTheSameWay(t *testing.T) {
	noRoom := &pgconn.PgError{Code: "53300"}
	for refusal, want := range map[error]int{noRoom: 0, &pgconn.PgError{Code: "28P01"}: 4} {
		newTrial(t, func(t trial) {
			got := t.firstCharged(Failure{Err: noRoom, Cause: Resources},
				func() { t.change(func() { t.refusal = refusal }) })
			if got != want {
				t.Errorf("%v: failure %d is charged first, want %d", refusal, got, want)
			}
		})
	}
}

func TestLongAttemptNoticesAnOutageThatHasEnded(t *testing.T) {
	newTrial(t, func(t trial) {
		got := t.firstCharged(Failure{Cause: Connection}, func() {
			t.change(func() { t.isSilent = true })
			time.Sleep(2 * readTimeout)
			t.change(func() { t.isSilent = false })
			time.Sleep(2 * readTimeout)
		})
		if got != 0 {
			t.Errorf("failure %d is charged", got)
		}
	})
}

func TestHealthyWorkOpensNoConnection(t *testing.T) {
	newTrial(t, func(t trial) {
		t.fail(Failure{Cause: Own}, func() {})
		t.fail(Failure{Cause: Conflict}, func() {})
		t.Forget(Work{})
		t.Watch(t.Context(), Work{})()
		if t.opened != 0 {
			t.Errorf("got %d connections, want 0", t.opened)
		}
	})
}

func TestWorkThatExceedsItsOwnLimitCausesFewLargeWrites(t *testing.T) {
	newTrial(t, func(t trial) {
		for range 9 {
			t.fail(Failure{Cause: Storage}, func() {})
		}
		if isFull := t.HasMetFullDisk(time.Time{}); t.largeWrites != 1 || isFull {
			t.Errorf("got %d large writes and a full disk %v, want 1 and false",
				t.largeWrites, isFull)
		}
	})
}

func TestDiskThatFillsAfterWorkHasFailedWithRoomIsNoticed(t *testing.T) {
	newTrial(t, func(t trial) {
		if t.firstCharged(Failure{Cause: Storage}, func() {}) == 0 {
			t.Fatal("no failure is charged on a disk with room")
		}

		t.change(func() { t.isFull = true })
		time.Sleep(writeValidity)
		if t.fail(Failure{Cause: Storage}, func() {}) {
			t.Error("a failure on the full disk is charged")
		}
	})
}

func TestEachSignOfAFullDiskIsReported(t *testing.T) {
	for name, meet := range map[string]func(trial){
		"the work's code":  func(t trial) { t.fail(Failure{Cause: FullDisk}, func() {}) },
		"the store's code": func(t trial) { t.NoteFailure(Storage) },
		"a large write": func(t trial) {
			t.isFull = true
			t.firstCharged(Failure{Cause: Storage}, func() {})
		},
	} {
		newTrial(t, func(t trial) {
			began := time.Now()
			meet(t)
			if !t.HasMetFullDisk(began) || t.HasMetFullDisk(time.Now().Add(time.Second)) {
				t.Errorf("%s: the full disk is not reported for exactly its time", name)
			}
		})
	}
}

// Each run of the job is in a new process, as with RunOnce.
func TestStoredStrikesOutliveTheirProcess(t *testing.T) {
	strikes := 0
	for run, want := range []bool{false, false, false, true, true} {
		var got bool
		got, strikes = NewJudge().ChargeStored(t.Context(), Failure{Cause: Connection}, strikes)
		if got != want {
			t.Errorf("run %d uses an attempt: got %v, want %v", run+1, got, want)
		}
	}
}

func TestStrikesOfTooMuchWorkAreForgottenOneByOne(t *testing.T) {
	var table strikeTable
	for n := range maxStruck + 10 {
		table.set(Work{ID: [16]byte{byte(n), byte(n >> 8), byte(n >> 16)}}, 1)
	}
	if got := table.size.Load(); got != maxStruck {
		t.Errorf("got %d entries, want %d", got, maxStruck)
	}
}
