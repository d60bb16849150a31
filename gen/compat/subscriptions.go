package compat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// addedSubscriptions reports the events that an existing consumer starts to handle. It warns about
// those that an older runtime acknowledges: imported events, and those its catalogue already had.
func (c *comparer) addedSubscriptions(name string, before, after []string) {
	at, known := []string{"consumers", name, "handles"}, setOf(slices.Values(names(before)))
	for _, event := range without(after, before) {
		text := fmt.Sprintf("%s takes %s", name, event)
		base, _ := splitVersion(event)
		if known[base] || len(c.before[base]) == 0 && !strings.Contains(event, ":") {
			c.fine(at, name, text)
			continue
		}
		c.breaks(diag.ReadersFirst, Topology, at, name, text,
			"replicas built with an older outboxgen runtime acknowledge it without effect: deploy "+
				"the runtime upgrade first, or stop them before starting this release")
		c.last().Severity = diag.Warning
	}
}
