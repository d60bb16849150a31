package enclosing

import (
	"runtime"
	"strings"
)

// Lend opens an intermittent Tx while f runs. Such a function receives no context of its own, so it
// shares one with the handler's other goroutines. Those expect to commit by themselves, and must
// not join the transaction by chance. Their calls therefore wait until Lend returns.
func (t *Tx) Lend(raw any, f func() error) (err error) {
	lent := make(chan struct{})
	defer close(lent)
	t.mu.Lock()
	t.lent = lent
	t.mu.Unlock()
	t.Open(raw)
	defer func() { err = t.Close(err) }()
	return f()
}

// insideLend reports whether Lend is among the callers in this goroutine.
func insideLend() bool {
	callers := make([]uintptr, 64)
	n := runtime.Callers(0, callers)
	for n == len(callers) {
		callers = make([]uintptr, 2*n)
		n = runtime.Callers(0, callers)
	}
	for frames := runtime.CallersFrames(callers[:n]); ; {
		frame, more := frames.Next()
		found := strings.HasSuffix(frame.Function, "/enclosing.(*Tx).Lend")
		if found || !more {
			return found
		}
	}
}
