package catalogue

import (
	"fmt"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// lintConsumerLoops reports cycles of consumers in which each emits an event that the next one
// handles. It reports one cycle for each group of consumers that trigger one another, at the
// consumer that comes first in the file.
func (l *linter) lintConsumerLoops() {
	nodes := map[*Event]int{} // consumers are numbered first, then events
	for i, e := range l.eventDrafts {
		nodes[e.Event] = len(l.consumerDrafts) + i
	}
	var arrows []arrow[*Event]
	for i, c := range l.consumerDrafts {
		for _, e := range c.Emits {
			arrows = append(arrows, arrow[*Event]{from: i, to: nodes[e], why: e})
		}
		for _, e := range c.Handles {
			if e.Import == nil { // What another service emits is not known.
				arrows = append(arrows, arrow[*Event]{from: nodes[e], to: i})
			}
		}
	}
	for _, circle := range circles(len(l.consumerDrafts)+len(l.eventDrafts), arrows) {
		l.reportLoop(circle)
	}
}

func (l *linter) reportLoop(circle []arrow[*Event]) {
	first := l.consumerDrafts[circle[0].from]
	var steps []string
	for _, a := range circle {
		if a.why != nil {
			steps = append(steps, l.consumerDrafts[a.from].Name+" emits "+a.why.TypeName())
		}
	}
	message := fmt.Sprintf("%s, which %s handles", listed(steps, ", "), first.Name)
	d := diag.New(diag.LintConsumerLoop, first.Pos, "events form a cycle: %s", message)
	l.list.Add(d.WithHelp("make sure that one of the handlers stops emitting, or break the cycle"))
}
