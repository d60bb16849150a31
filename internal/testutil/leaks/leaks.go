// Package leaks fails a package's tests if they leave a goroutine that can never run again.
package leaks

import (
	"fmt"
	"os"
	"runtime/pprof"
	"strings"
	"testing"
)

// Main runs a package's tests, checks the goroutine leak profile, and ends the process:
//
//	func TestMain(m *testing.M) { leaks.Main(m) }
func Main(m *testing.M) {
	code := m.Run()
	if code == 0 { // a failed test often leaves goroutines, which would distract from its failure
		if err := check(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// check returns an error with the stacks of the goroutines that wait on a channel or a lock which
// no other goroutine can reach.
func check() error {
	profile := pprof.Lookup("goroutineleak")
	var stacks strings.Builder
	if err := profile.WriteTo(&stacks, 1); err != nil { // writing the profile finds the leaks
		return err
	}
	if profile.Count() > 0 {
		return fmt.Errorf("the tests have leaked goroutines:\n%s", &stacks)
	}
	return nil
}
