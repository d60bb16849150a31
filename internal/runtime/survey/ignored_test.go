package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/env"
)

func TestIgnoredTypesAreBoundedAndSummed(t *testing.T) {
	r := NewReporter(nil, nil)
	for i := range 3 * maxIgnoredKinds {
		long := fmt.Sprint(i, strings.Repeat("é", 900))
		r.Ignored(env.Ignored{Consumer: "a", Type: long}, 1)
	}
	r.Ignored(env.Ignored{Consumer: "b", Topic: "t", Type: "Paid"}, 1)
	all := (&Survey{Processes: []Process{r.process, r.process}}).Ignored()
	first, last := all[0], all[len(all)-1]
	if len(all) != maxIgnoredKinds+2 || len(r.report(false)) > 20_000 ||
		first.Type != otherTypes || first.Messages != 4*maxIgnoredKinds ||
		last.Type != "Paid" || last.Messages != 2 {
		t.Errorf("got %d kinds, from %v to %v", len(all), first, last)
	}
}
