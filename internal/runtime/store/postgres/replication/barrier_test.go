package replication

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// server is a Driver whose answers the test chooses.
type server struct {
	answer        string
	trips, writes int // writes counts the round trips that have the barrier's write
	resets        int
	failure       error  // of a write
	refuses       string // part of the statements that the server does not support
}

func (s *server) Query(context.Context, string) (string, error) {
	s.trips++
	return s.answer, nil
}

type refusal string

func (r refusal) Error() string    { return string(r) }
func (r refusal) SQLState() string { return string(r) }

func (s *server) Exec(_ context.Context, statements string) (rows int64, _ error) {
	s.trips++
	if s.refuses != "" && strings.Contains(statements, s.refuses) {
		return 0, refusal(missingPrerequisite)
	}
	s.writes++
	if strings.HasSuffix(statements, "'"+s.answer+"'") {
		rows = 1
	}
	return rows, s.failure
}

func (s *server) Reset() { s.resets++ }

func (*server) ExecIn(context.Context, any, string) (int64, error) { return 0, nil }

// countReads returns how often Read calls a function that calls during and then finds rows.
func countReads(t *testing.T, b *Barrier, during func()) (reads int, err error) {
	err = b.Read(t.Context(), func() (bool, error) {
		reads++
		during()
		return true, nil
	})
	return reads, err
}

func TestWaitTakesOneRoundTripUnlessTheAnswerHasChanged(t *testing.T) {
	s := new(server)
	b := NewBarrier(s)
	for _, step := range []struct {
		answer, refuses string
		trips, writes   int
	}{
		{"f f t t 1", "", 2, 1}, {"f f t t 1", "", 1, 1},
		{"t t t t 1", "", 3, 2}, {"t t t t 1", "", 1, 1}, // a standby is named
		{"t t f t 1", "", 3, 2}, {"t t f t 1", "message(true", 1, 1}, // the function is revoked
		{"f f f f 1", "", 2, 1}, {"f f f f 1", "", 1, 0}, // no write is needed or allowed
		{"f f t t 2", "flush_lsn", 4, 1}, {"f f t t 2", "flush_lsn", 1, 1},
		{"f f t t 2", "message(true", 3, 1}, {"f f t t 2", "message(true", 1, 1},
	} {
		*s = server{answer: step.answer, refuses: step.refuses}
		if err := b.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if s.trips != step.trips || s.writes != step.writes {
			t.Errorf("got %+v, want %+v", *s, step)
		}
	}
}

func TestReadWithoutRowsCostsNothing(t *testing.T) {
	s := &server{answer: "t t t t 1"}
	err := NewBarrier(s).Read(t.Context(), func() (bool, error) { return false, nil })
	if err != nil || s.trips != 0 {
		t.Errorf("got %d round trips and the error %v, want neither", s.trips, err)
	}
}

// The new primary has no standby, so it answers at once although it may lack the rows.
func TestReadIsRepeatedAfterAFailover(t *testing.T) {
	s := &server{answer: "t t t t 1"}
	b := NewBarrier(s)
	for _, step := range []struct {
		name, answer string
		reads        int
	}{
		{"first use", "t t t t 1", 2}, {"same server", "t t t t 1", 1},
		{"failover", "f f t t 2", 2},
	} {
		reads, err := countReads(t, b, func() { s.answer = step.answer })
		if err != nil || reads != step.reads {
			t.Errorf("%s: got %d reads and the error %v, want %d",
				step.name, reads, err, step.reads)
		}
	}
	if s.resets != 1 {
		t.Errorf("the pool was reset %d times, want once", s.resets)
	}
}

func TestReadFailsWithoutProof(t *testing.T) {
	s := &server{answer: "f f t t 1"}
	_, err := countReads(t, NewBarrier(s), func() { s.answer += "1" })
	if err != errServerChanges {
		t.Errorf("with changing servers: got %v, want %v", err, errServerChanges)
	}

	s = &server{answer: "f t f f 1"}
	if _, err := countReads(t, NewBarrier(s), func() {}); err != ErrDenied {
		t.Errorf("without the rights to write: got %v, want %v", err, ErrDenied)
	}

	s = &server{answer: "t t t t 1", failure: errors.New("cancelled")}
	if _, err := countReads(t, NewBarrier(s), func() {}); !errors.Is(err, ErrNotConfirmed) {
		t.Errorf("after a failed wait: got %v, want %v", err, ErrNotConfirmed)
	}
}
