package simulator

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// filters holds, for each field of the operators' filter, arguments that select no row of any plan.
var filters = map[string]string{
	"Filter.IDs":     uuid.Max.String(),
	"Filter.Type":    "--type never.happened",
	"Filter.Version": "--type TYPE@9",
	"Filter.Topic":   "--topic nowhere",
	"Filter.Key":     "--key nobody",
	"Filter.Header":  "--header " + tenantHeader + "=nobody",
	"Filter.Error":   "--error unheard-of",
	"Filter.Before":  "--older 1000h",
	"Filter.Since":   "--newer 1s --older 1s",
}

// These are like features, for those filters. Jobs have no topic, and the commands refuse a header
// unless the fixture's own catalogue propagates it, which only that of the jobs does.
var (
	eventFilterFeatures = filtersExcept("Filter.Header")
	jobFilterFeatures   = filtersExcept("Filter.Topic")
)

func filtersExcept(unwanted string) map[string]int {
	chances := map[string]int{}
	for name := range filters {
		chances[name] = 50
	}
	delete(chances, unwanted)
	return chances
}

// addFilters precedes some commands with the same command and a filter that selects nothing. The
// rows that the plan's own command is about to change are then at stake.
func (c chooser) addFilters(p plan) plan {
	names := c.among(slices.Sorted(maps.Keys(filters))...)
	var steps []step
	for _, s := range p.steps {
		table, _, _ := strings.Cut(s.Do, " ")
		isCommand := slices.Contains([]string{"inbox", "dead", "events", "jobs"}, table)
		if isCommand && len(names) > 0 && c.IntN(2) == 0 {
			filter := pick(c, names...)
			steps = append(steps, step{Do: "filter", With: s.Do, Kind: s.Kind, Via: filter})
		}
		steps = append(steps, s)
	}
	p.steps = steps
	return p
}

// selectNothing runs the command s.With with the filter s.Via, and checks that it changes no row.
func (w *world) selectNothing(s step) {
	typeName := types[0].Name
	if strings.HasPrefix(s.With, "jobs") {
		typeName = "plain"
		if kinds[s.Kind].Queue != "" {
			typeName = s.Kind
		}
	}
	line := s.With + " " + strings.Replace(filters[s.Via], "TYPE", typeName, 1)
	if strings.HasPrefix(line, "events replay") {
		line += " --consumer " + consumer
	}

	rows, ok := w.change(line)
	w.reached.addWhere(map[string]bool{s.Via: ok})
	if rows > 0 {
		w.locked(func() { w.fail("command", "%q changed %d rows, want none", line, rows) })
	}
}

func TestPlansHaveEveryFilter(t *testing.T) {
	var fields []string
	for _, name := range members.Fields[storage.Filter]() {
		fields = append(fields, "Filter."+name)
	}
	members.Cover(t, fields, filters, map[string]string{
		"Filter.ErrorParts": "only the console sets it",
	})
}
