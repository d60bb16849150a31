package fault

import "testing"

func work(n int) Work { return Work{ID: [16]byte{0: byte(n), 1: byte(n >> 8), 2: 1}} }

// firstCharged returns the number of the first failure that uses an attempt, or 0 if none does.
func firstCharged(cause Cause, between func(j *Judge, run int)) int {
	j := new(Judge)
	for run := 1; run <= 100; run++ {
		if j.Charge(work(0), cause) {
			return run
		}
		between(j, run)
	}
	return 0
}

func TestNeighboursDecideWhetherAFailureIsFree(t *testing.T) {
	causes := []Cause{Own, Server, Ambiguous, Connection, Conflict}
	for name, c := range map[string]struct {
		between func(j *Judge, run int)
		want    []int // for each cause
	}{
		"there is no other work": {func(*Judge, int) {}, []int{1, 0, 3, 3, 11}},
		"other work succeeds": {
			func(j *Judge, run int) { j.NoteSuccess(work(run)) }, []int{1, 5, 3, 3, 11},
		},
		"other work fails": {
			func(j *Judge, run int) { j.Charge(work(run), Server) }, []int{1, 0, 0, 0, 0},
		},
		"the store's own statements fail": {
			func(j *Judge, _ int) { j.NoteOutage() }, []int{1, 0, 0, 0, 0},
		},
		"a few writes still fit on the disk": {func(j *Judge, run int) {
			j.NoteSuccess(Work{})
			j.Charge(work(run), Server)
			j.Charge(work(1000+run), Server)
		}, []int{1, 0, 0, 0, 0}},
		"other work succeeds beside a second culprit": {func(j *Judge, _ int) {
			j.NoteSuccess(Work{})
			j.Charge(work(1), Server)
		}, []int{1, 5, 3, 3, 11}},
	} {
		for n, cause := range causes {
			if got := firstCharged(cause, c.between); got != c.want[n] {
				t.Errorf("%s, cause %v: failure %d is charged first, want %d",
					name, cause, got, c.want[n])
			}
		}
	}
}

// Each run of the job is in a new process, as with RunOnce.
func TestStoredStrikesOutliveTheirProcess(t *testing.T) {
	strikes := 0
	for run, want := range []bool{false, false, true, true} {
		var got bool
		if got, strikes = new(Judge).ChargeStored(work(0), Connection, strikes); got != want {
			t.Errorf("run %d uses an attempt: got %v, want %v", run+1, got, want)
		}
	}
}
