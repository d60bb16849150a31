package received

import (
	"fmt"
	"strings"
)

// This file describes how a dead message's error shows that a replay has begun. An inbox
// writes the mark, and both the inbox and status read it. The mark remains if the process dies.

const (
	// ReplayText starts every mark. It is a stored format, which older releases search for.
	ReplayText = "the replay has begun and not ended: perhaps the process ended"
	// LastReplayText separates a first error that has to be kept from that of the last replay.
	LastReplayText = "; in the last replay: "
	// MaxStarts limits the crashes that one request to replay a message can cause.
	MaxStarts = 3
)

// FormatReplay returns the error to store at a replay's given start, counting from 1.
func FormatReplay(start int) string {
	return fmt.Sprintf("%s (start %d of %d)", ReplayText, start, MaxStarts)
}

// ReplayMark is the state of a replay.
type ReplayMark struct {
	Begun bool
	// Starts is how often the replay has started without ending. It is 0 for an older release's
	// replay, which may have been overtaken long ago.
	Starts int
}

// ParseReplay returns the mark in a dead message's error, or the zero Mark.
func ParseReplay(stored string) ReplayMark {
	if _, last, found := strings.Cut(stored, LastReplayText); found {
		stored = last
	}
	m := ReplayMark{Begun: strings.HasPrefix(stored, ReplayText)}
	for n := 1; m.Begun && n <= MaxStarts; n++ {
		if stored == FormatReplay(n) {
			m.Starts = n
		}
	}
	return m
}

// Resumes reports whether the replay has begun, and will start again if its process has ended.
func (m ReplayMark) Resumes() bool { return m.Starts > 0 && m.Starts < MaxStarts }
