package handlertx

import "errors"

// This file has the errors of handlers that do not return, because they panic or call
// runtime.Goexit. Such a call, as from testing.T.FailNow, would end a worker without any result.

// ErrGoexit is the result of a handler that ended its goroutine.
var ErrGoexit = errors.New("the handler called runtime.Goexit")

// CatchGoexit calls f in another goroutine, and returns Err if f ends that goroutine. If f panics,
// Catch panics with the same value, so that its caller can still recover.
func CatchGoexit[T any](f func() (T, error)) (result T, err error) {
	err = ErrGoexit
	ended := make(chan any)
	go func() {
		defer func() { ended <- recover() }()
		result, err = f()
	}()
	if value := <-ended; value != nil {
		panic(value)
	}
	return result, err
}
