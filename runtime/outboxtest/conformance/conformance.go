// Package conformance provides the test suites for a broker's adapter: [TestPublisher],
// [TestSubscriber] and [TestTransport].
package conformance

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// checker is a test with a check that several suites use.
type checker struct{ *testing.T }

// must ends the test if err is not nil.
func (c checker) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func sorted[T cmp.Ordered](list []T) []T { return slices.Sorted(slices.Values(list)) }

// logBuffer is a log that tests can read.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
