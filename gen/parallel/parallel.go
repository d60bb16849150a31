// Package parallel runs functions concurrently.
//
// The package is part of the generator, and is outside the compatibility promise.
package parallel

import (
	"runtime"
	"sync"
)

// Map calls f on each item and returns the results in order. It runs at most one call per processor
// at a time.
func Map[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	processors := make(chan struct{}, runtime.GOMAXPROCS(0))
	var wg sync.WaitGroup
	for i, item := range items {
		processors <- struct{}{}
		wg.Go(func() {
			defer func() { <-processors }()
			results[i] = f(item)
		})
	}
	wg.Wait()
	return results
}

// Start runs f in a new goroutine. The returned function waits for f and returns its results.
func Start[T any](f func() (T, error)) (wait func() (T, error)) {
	var value T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, err = f()
	}()
	return func() (T, error) {
		<-done
		return value, err
	}
}
