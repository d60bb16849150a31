package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/internal/precompiled"
	"github.com/outboxgen/outboxgen/gen/sql"
	"github.com/outboxgen/outboxgen/internal/runtime/store/tables"
)

// form is one text of a query. A query has several if it reads the tables of optional features.
type form struct {
	sql.Query
	depends tables.Features // the features that change the query's text
	lacks   tables.Features // those of them that this text does without
	// needsDebezium reports that only a database with Debezium's columns runs this text.
	needsDebezium bool
}

// suffix distinguishes the forms of a query, as in PeekWithoutInboxJobs.
func (f form) suffix() string {
	if f.lacks == 0 {
		return ""
	}
	return "Without" + strings.Join(goNames(f.lacks), "")
}

func (f form) goName() string { return f.Name + f.suffix() }

// goNames returns the names of the features' constants in package tables.
func goNames(features tables.Features) (names []string) {
	for bit, name := range tables.FeatureNames {
		if features.Has(1 << bit) {
			names = append(names, strings.ToUpper(name[:1])+name[1:])
		}
	}
	return names
}

// formsOf returns every form of each of an engine's queries, by name.
func formsOf(engine string) ([]form, error) {
	rendered := map[string]map[tables.Features]sql.Query{}
	for features := range precompiled.AllFeatures(engine) + 1 {
		queries, err := sql.Queries(precompiled.DatabaseWith(engine, features))
		if err != nil {
			return nil, err
		}
		for _, q := range queries {
			if rendered[q.Name] == nil {
				rendered[q.Name] = map[tables.Features]sql.Query{}
			}
			rendered[q.Name][features] = q
		}
	}

	var all []form
	for _, byFeatures := range rendered {
		all = append(all, distinctForms(byFeatures)...)
	}
	slices.SortFunc(all, func(a, b form) int { return cmp.Compare(a.goName(), b.goName()) })
	return all, nil
}

// distinctForms returns the forms of one query, given its text for each set of features that has
// the query at all.
func distinctForms(byFeatures map[tables.Features]sql.Query) (forms []form) {
	var depends tables.Features
	for features, q := range byFeatures {
		for bit := range tables.FeatureNames {
			if other, ok := byFeatures[features^1<<bit]; ok && other != q {
				depends |= 1 << bit
			}
		}
	}

	byLack := map[tables.Features]form{}
	for features, q := range byFeatures {
		f := form{Query: q, depends: depends, lacks: depends &^ features}
		if earlier, ok := byLack[f.lacks]; !ok || earlier.needsDebezium {
			f.needsDebezium = features.Has(tables.Debezium)
			byLack[f.lacks] = f
		}
	}
	for _, f := range byLack {
		forms = append(forms, f)
	}
	return forms
}
