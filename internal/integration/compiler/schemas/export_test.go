//go:build servers

package schemas_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/testutil/corpus"
)

func TestExportedSchemaAgreesWithGeneratedReader(t *testing.T) {
	t.Parallel()
	d := newDice()
	p := d.catalogue()
	c, _ := p.parse(t)
	var trials []trial
	for _, e := range c.Events {
		for range 100 {
			trials = append(trials, trial{Event: e.GoName, In: d.object(e.Fields, 0)})
		}
	}
	trials = recode(t, c, trials)
	for format, path := range map[string]string{
		"jsonschema": "#/$defs/", "asyncapi": "#/components/schemas/",
	} {
		compiler, file, accepted := jsonschema.NewCompiler(), p.export(t, format), 0
		compiler.DefaultDraft(jsonschema.Draft7)
		compiler.AssertFormat()
		for _, x := range trials {
			schema, err := compiler.Compile(file + path + x.Event)
			must(t, err)
			if err := schema.Validate(decoded(x.In)); (err == nil) != (x.ReadError == "") {
				t.Fatalf("%s: reader: %+v\nvalidator: %v", format, x, err)
			}
			if x.Out != "" {
				must(t, schema.Validate(decoded(x.Out)))
				accepted++
			}
		}
		if accepted < len(trials)/4 || accepted > len(trials)*3/4 {
			t.Errorf("%d of %d payloads are valid, want about half", accepted, len(trials))
		}
	}
}

// committed returns the catalogues of the examples and golden files, by path.
func committed(t *testing.T) map[string]project {
	all := map[string]project{}
	for _, dir := range []string{"examples", "gen/golang/testdata", "gen/exporter/testdata"} {
		files, _ := filepath.Glob(filepath.Join(repository, dir, "*", "outbox.yaml"))
		if len(files) == 0 {
			t.Fatalf("no catalogues in %s", dir)
		}
		for _, file := range files {
			all[file] = project{dir: filepath.Dir(file), yaml: read(t, file)}
		}
	}
	return all
}

func TestExportThenImportChangesNothing(t *testing.T) {
	t.Parallel()
	all, d := committed(t), newDice()
	for i := range 5 {
		all[fmt.Sprint("random ", i)] = d.catalogue()
	}
	files, err := corpus.Read(repository + "/gen/golang/testdata/corpus")
	must(t, err)
	for _, f := range files {
		for _, c := range f.Cases {
			all[c.Name] = project{dir: ".", yaml: c.Catalogue}
		}
	}
	for name, p := range all {
		for _, format := range []string{"jsonschema", "asyncapi"} {
			for _, p.isFull = range []bool{true, false} {
				again, warnings := imported(t, p.export(t, format))
				before, _ := p.parse(t)
				after, _ := project{dir: p.dir, yaml: again.yaml}.parse(t)
				want, got := lock.Normalise(before), lock.Normalise(after)
				if !p.isFull {
					want, got = public(want), public(got)
				}
				changes := compat.Compare(want, got)
				if slices.ContainsFunc(before.Types, isShared) { // which become the catalogue's own
					changes = slices.DeleteFunc(changes,
						func(c compat.Change) bool { return c.Breaks&^compat.Source == 0 })
				}
				if len(changes) > 0 {
					t.Errorf("%s as %s, full %t: %s\n%s", name, format, p.isFull, changes[0].Text,
						printed(warnings, nil))
				}
			}
		}
	}
}

func isShared(t *catalogue.Type) bool { return t.Import != nil }

// public returns the part of a model that every export describes.
func public(m lock.Model) lock.Model {
	p := lock.Model{Service: m.Service, Events: m.Events, Types: map[string]lock.Type{}}
	for name, e := range m.Events {
		e.Retry, e.Reconcile = nil, ""
		p.Events[name] = e
		maps.Copy(p.Types, m.TypesOf(name))
	}
	return p
}
