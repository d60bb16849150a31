package exporter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

func TestGraphsStayWithinMermaidLimits(t *testing.T) {
	for _, prefix := range []string{"t", strings.Repeat("t", 240)} {
		c, total := &catalogue.Catalogue{Service: "shop"}, 0
		for i := range 600 {
			c.Events = append(c.Events, &catalogue.Event{Topic: fmt.Sprint(prefix, i)})
		}
		for _, block := range strings.Split(string(markdown(c)), "```mermaid")[1:] {
			block, _, _ = strings.Cut(block, "```")
			edges := strings.Count(block, "-->")
			if total += edges; edges >= 500 || len(block) > 50000 ||
				strings.Count(block, `["`) != edges+1 {
				t.Errorf("a graph has %d edges and %d bytes, or lacks labels", edges, len(block))
			}
		}
		if total != len(c.Events) {
			t.Errorf("got %d edges, want %d", total, len(c.Events))
		}
	}
}
