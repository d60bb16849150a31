// Command checkskips fails if the output of "go test -json" has a skipped test that a list does not
// name. scripts/test.sh runs it in CI.
//
//	checkskips scripts/skips.txt < events.json
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"path"
	"strings"
)

const root = "github.com/outboxgen/outboxgen/"

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: checkskips LIST < EVENTS")
	}
	list, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	events, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}

	if report := describeUnlisted(parseList(string(list)), string(events)); report != "" {
		log.Fatal(report, "Make these tests run, or list them in scripts/skips.txt.")
	}
}

// entry is a line of the list: a package's directory, and the last element of a test's name.
type entry struct{ dir, test string }

func parseList(text string) map[entry]bool {
	list := map[entry]bool{}
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) == 2 && f[0] != "#" {
			list[entry{f[0], f[1]}] = true
		}
	}
	return list
}

// describeUnlisted names each skipped test that is not allowed to skip, with the test's reason.
func describeUnlisted(allowed map[entry]bool, events string) (report string) {
	reasons := map[[2]string]string{} // the last line that each test has logged
	for line := range strings.Lines(events) {
		var e struct{ Action, Package, Test, Output string }
		if json.Unmarshal([]byte(line), &e) != nil || e.Test == "" {
			continue
		}

		dir := strings.TrimPrefix(e.Package, root)
		test := [2]string{dir, e.Test}
		if strings.HasPrefix(e.Output, "    ") {
			reasons[test] = e.Output
		}
		if e.Action == "skip" && !allowed[entry{dir, path.Base(e.Test)}] {
			report += fmt.Sprintf("=== FAIL: %s %s (unlisted skip)\n%s", dir, e.Test, reasons[test])
		}
	}
	return report
}
