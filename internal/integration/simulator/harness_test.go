package simulator

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// The tests of this file check the simulator itself, because a run would pass all the same if its
// report or one of its checks were wrong.

// The report could not name a feature as unreached if its family did not list that feature.
func TestFamiliesListTheFeaturesOfEveryStage(t *testing.T) {
	for _, f := range families {
		tables := []map[string]int{f.features}
		for _, s := range f.stages {
			tables = append(tables, s.features)
		}

		listed := f.featureNames()
		for _, table := range tables {
			for _, name := range slices.Sorted(maps.Keys(table)) {
				got, want := slices.Contains(listed, name), !slices.Contains(f.unused, name)
				if got != want {
					t.Errorf("plans with %s list %s: got %v, want %v", f.name, name, got, want)
				}
			}
		}
	}
}

func TestSettingIsReachedOnlyIfTheSeedHasChosenIt(t *testing.T) {
	for _, f := range []family{eventPlans, jobPlans} {
		unchosen := map[string]bool{}
		for seed := range uint64(100) {
			c, r := newChooser(seed, f.features, nil), &reached{}
			r.addSettings(f.choose(c))
			for name := range r.features.Range {
				if !c.has[name.(string)] {
					unchosen[name.(string)] = true
				}
			}
		}

		if len(unchosen) > 0 {
			t.Errorf("plans with %s reach %v, although their seeds have not chosen them",
				f.name, slices.Sorted(maps.Keys(unchosen)))
		}
	}
}

// With --all and no filter, the step changes a row as a command would that ignored its filter.
func TestChecksFindACommandThatIgnoresItsFilter(t *testing.T) {
	requireSynctests(t)
	t.Parallel()
	p := plan{steps: []step{
		{Do: "post", Key: "a", N: 1, Versions: v1, Fault: "permanent", Then: 10 * time.Second},
		{Do: "filter", With: "inbox discard --all"},
	}}
	p.settings = settings{
		Local: true, Release: v1, Replicas: 1, Stores: 1, OnFailure: "park", Unknown: "wait",
	}

	withWatchdog(t, func(t *testing.T) {
		f := run(t, onSQLite, p, &reached{})
		if f == nil || !strings.Contains(f.reason, "changed 1 rows, want none") {
			t.Errorf("got the failure %+v, want one that counts the changed row", f)
		}
	})
}
