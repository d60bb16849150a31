package golang

import (
	"path"
	"slices"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// erasableEvent makes an init function that describes an event to package erase, under its current
// and former names. It makes nothing unless the catalogue declares a data subject:
//
//	func init() {
//		outboxstore.AddErasable(outboxstore.Erasable{Name: "order.placed@1", Kind: "uuid", …})
//	}
func (g *generator) erasableEvent(e *catalogue.Event) []jen.Code {
	members := g.erasableMembers(e.Subjects, e.Personal, e.Fields)
	if e.Personal {
		members = append(members, pair("Topic", jen.Lit(e.Topic)))
	}
	if e.Import != nil {
		members = append(members, pair("Source", jen.Lit(e.Import.Contract.Service)))
	} else if g.catalogue.Database.Erasable && g.hasReconciledVersion(e.Name) {
		members = append(members, pair("Reconciled", jen.True()))
	}
	if g.catalogue.Database.Erasable && isAboutPeople(e) {
		if n := handovers(g.catalogue, e); n > 0 {
			members = append(members, pair("Handovers", jen.Lit(n)))
		}
	}
	names := []string{e.TypeName()}
	for _, former := range e.PreviousNames {
		names = append(names, former.Name)
	}
	return g.addErasable(names, members)
}

func (g *generator) hasReconciledVersion(name string) bool {
	return slices.ContainsFunc(g.catalogue.Events,
		func(e *catalogue.Event) bool { return e.Name == name && isReconciled(e) })
}

// erasableJob is like erasableEvent for a job.
func (g *generator) erasableJob(j *catalogue.Job) []jen.Code {
	members := append(g.erasableMembers(j.Subjects, j.Personal(), j.Args), pair("Job", jen.True()))
	if j.Personal() && len(j.Result) > 0 {
		members = append(members, pair("PublicResult", publicPaths(j.Result)))
	}
	return g.addErasable([]string{j.TypeName()}, members)
}

func (g *generator) addErasable(names []string, members []jen.Code) []jen.Code {
	if !g.catalogue.Database.Erasable {
		return nil
	}
	adapter := path.Join(g.importPath, adapterDir)
	var calls []jen.Code
	for _, name := range names {
		all := append([]jen.Code{pair("Name", jen.Lit(name))}, members...)
		calls = append(calls, jen.Qual(adapter, "AddErasable").
			Call(jen.Qual(adapter, "Erasable").Add(valueLines(all...))))
	}
	return []jen.Code{jen.Func().Id("init").Params().Block(calls...)}
}

func (g *generator) erasableMembers(
	subjects [][]*catalogue.Field, personal bool, fields []*catalogue.Field,
) (members []jen.Code) {
	if len(subjects) > 0 {
		path, kind := subjectOf(subjects[0])
		members = append(members, pair("Subject", path), pair("Kind", kind))
	}
	if len(subjects) > 1 {
		var others []jen.Code
		for _, subject := range subjects[1:] {
			path, kind := subjectOf(subject)
			others = append(others, jen.Values(pair("Path", path), pair("Kind", kind)))
		}
		list := jen.Index().Qual(path.Join(g.importPath, adapterDir), "Subject")
		members = append(members, pair("OtherSubjects", list.Add(valueLines(others...))))
	}
	if personal {
		members = append(members, pair("Personal", jen.True()), pair("Public", publicPaths(fields)))
	}
	return members
}

// subjectOf returns the JSON members that lead to a subject, and the subject's scalar type.
func subjectOf(subject []*catalogue.Field) (path, kind jen.Code) {
	var steps []string
	for _, f := range subject {
		if !f.Whole {
			steps = append(steps, f.JSONName)
		}
	}
	t := subject[len(subject)-1].Type
	for t.Elem != nil {
		t = *t.Elem
	}
	return texts(steps), jen.Lit(string(t.Base()))
}
