// Package suite holds the rules that apply only to outboxgen's own tests. Users' tests reach the
// same servers through postgrestest and mysqltest, whose behaviour must not change.
package suite

import (
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// Own reports whether the process runs inside outboxgen's repository.
func Own() bool { return own() }

var own = sync.OnceValue(func() bool {
	_, err := process.RepositoryRoot()
	return err == nil
})

// Needs skips one of our own tests under -short, which requires nothing but Go.
func Needs(t testing.TB, server string) {
	t.Helper()
	if Own() && testing.Short() {
		t.Skipf("-short leaves out the tests that need %s", server)
	}
}
