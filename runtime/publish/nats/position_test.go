package outboxnats

import "testing"

// A reader may stop while it reads messages again. Its successor continues that work only if the
// stored position still has the mark that the stream contradicts.
func TestPositionKeepsTheMarkOfLostMessagesUntilTheirReplacementsAreHandled(t *testing.T) {
	lost, newest := mark{sequence: 5, stored: 100}, mark{sequence: 9, stored: 200}
	p := position{unacknowledged: map[uint64]bool{}}
	wantMark := func(when string, want mark) {
		t.Helper()
		if current, _ := p.current(); markOf(current) != want {
			t.Errorf("%s: got the mark %v, want %v", when, markOf(current), want)
		}
	}

	p.begin(3, newest, lost)
	wantMark("before any message is read again", lost)

	p.receive(4)
	p.receive(5)
	p.pass(5)
	p.acknowledge(4)
	p.noteReread(mark{sequence: 5, stored: 150})
	wantMark("while the last message is unhandled", lost)

	p.acknowledge(5)
	wantMark("once all are handled", newest)
}
