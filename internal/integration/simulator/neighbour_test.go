package simulator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestNeighbourChangesNoResult runs random plans for two tenants, and for two topics.
func TestNeighbourChangesNoResult(t *testing.T) {
	requireSynctests(t)
	t.Parallel()
	forEachSeparation(t, func(t *testing.T, b boundary, isLocal bool) {
		for seed := *firstSeed; seed < *firstSeed+(*seeds+2)/3; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				p := newChooser(seed, neighbourFeatures, nil).neighbourPlan(b, isLocal)
				checkSeparation(t, p, control{leak: sharedKeys})
			})
		}
	})
}

func forEachSeparation(t *testing.T, f func(t *testing.T, b boundary, isLocal bool)) {
	for _, b := range []boundary{byTenant, byTopic} {
		for _, transport := range []string{"local", "kafka"} {
			t.Run(string(b)+"/"+transport, func(t *testing.T) {
				t.Parallel()
				f(t, b, transport == "local")
			})
		}
	}
}

// control repeats the beginning of a plan with the separation switched off.
type control struct {
	leak    leak
	actions int // how many it needs to show a difference; defaults to 2
}

// checkSeparation checks that the neighbour changes none of a plan's results, and that it does
// change one in the control.
func checkSeparation(t *testing.T, p neighbourPlan, c control) {
	if difference := compareSides(t, p, len(p.actions)); difference != "" {
		t.Errorf("the neighbour changes a result: %s\n\t%v", difference, p)
	}

	p.Leak = c.leak
	if compareSides(t, p, cmp.Or(c.actions, 2)) == "" {
		t.Errorf("the neighbour changes no result in spite of the leak %q\n\t%v", c.leak, p)
	}
}

// compareSides runs a plan's first actions without and with the neighbour. It describes the first
// difference between the observed side's results, or returns "" if there is none.
func compareSides(t *testing.T, p neighbourPlan, actions int) (difference string) {
	p.actions = p.actions[:min(actions, len(p.actions))]
	alone := map[int][]string{}
	withWatchdog(t, func(t *testing.T) {
		runSides(t, p, false, func(n int, results []string) bool {
			alone[n] = results
			return true
		})
	})

	withWatchdog(t, func(t *testing.T) {
		runSides(t, p, true, func(n int, results []string) bool {
			if !slices.Equal(results, alone[n]) {
				difference = fmt.Sprintf("after action %d\n\tonly alone: %s\n\tonly beside it: %s",
					n, linesMissingFrom(results, alone[n]), linesMissingFrom(alone[n], results))
			}
			return difference == ""
		})
	})
	return difference
}

func linesMissingFrom(other, lines []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(lines),
		func(line string) bool { return slices.Contains(other, line) }), "; ")
}
