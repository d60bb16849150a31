package sql

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// snapshots has, by engine and feature, the last version that a snapshot stands for. A feature
// whose steps only add tables and columns needs no snapshot.
//
// A released snapshot is frozen like a step, because the generator must recognise the files that
// contain it. Later versions of its feature follow it as steps.
var snapshots = map[string]map[catalogue.Feature]int{
	"postgresql": {catalogue.FeatureOutbox: 6, catalogue.FeatureInbox: 4, catalogue.FeatureJobs: 3},
	"mysql":      {catalogue.FeatureInbox: 3, catalogue.FeatureJobs: 4},
	"sqlite":     {catalogue.FeatureOutbox: 4, catalogue.FeatureJobs: 3},
}

// Snapshots returns the snapshots of a database's features. A snapshot creates in one step the
// schema that a feature's first steps arrive at, so that a new project need not review changes that
// later steps undo.
func Snapshots(db catalogue.Database) (all []Migration) {
	for _, feature := range db.Features {
		if through := snapshots[db.Engine][feature]; through > 0 {
			all = append(all, Migration{Feature: feature, Version: 1, through: through})
		}
	}
	return all
}

// StandsFor reports whether m is a snapshot that includes a step.
func (m Migration) StandsFor(step Migration) bool {
	return m.Feature == step.Feature && step.Version <= m.through
}

// Fold returns steps with a snapshot in the place of those that it stands for, if all are there.
func Fold(db catalogue.Database, steps []Migration) (folded []Migration) {
	for _, step := range steps {
		snapshot := Migration{
			Feature: step.Feature, Version: 1, through: snapshots[db.Engine][step.Feature],
		}
		isLast := func(m Migration) bool {
			return m.Feature == step.Feature && m.Version == snapshot.through
		}
		if snapshot.StandsFor(step) && slices.ContainsFunc(steps, isLast) {
			step = snapshot
		}
		folded = append(folded, step)
	}
	return slices.Compact(folded)
}
