package scrub

import (
	"errors"
	"strings"
	"testing"
)

func TestLongErrorIsCutWithoutPersonalData(t *testing.T) {
	long := errors.New(strings.Repeat("refused ", maxText))
	got := Error(t.Context(), long)
	if size := len(got.Error()); size > maxText+len("…") || !errors.Is(got, long) {
		t.Errorf("got %d bytes, want about %d that wrap the original", size, maxText)
	}
}
