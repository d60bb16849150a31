package inbox

// growStack enlarges the goroutine's stack for a transaction. The runtime would otherwise copy the
// stack of a new goroutine several times, each time deeper. Callers pass zero, for which the frame
// is reserved but not cleared, so the call is cheap if the stack is large enough already.
//
//go:noinline
func growStack(index int) byte {
	if index == 0 {
		return 0
	}
	var frame [16 << 10]byte
	return frame[index]
}
