package golang

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/internal/embedded"
)

const reconcilePath = runtimePath + "/reconcile"

func isReconciled(e *catalogue.Event) bool { return e.Reconcile != nil }

// reconciliation makes an event's query and rule and, if its id is derived, its Repair method:
//
//	func init() {
//		const query = `SELECT …`
//		reconcileRules = append(reconcileRules, reconcile.Rule{Type: "charge.created@1", …})
//	}
func (g *generator) reconciliation(e *catalogue.Event) ([]jen.Code, error) {
	query, err := g.reconcileQuery(e.Reconcile)
	rule := jen.Qual(reconcilePath, "Rule").Add(valueLines(
		pair("Type", jen.Lit(e.TypeName())),
		pair("Names", jen.Index().String().Values(g.allNames(e.Name)...)),
		pair("Query", jen.Id("query")),
		pair("UUID", jen.Lit(e.Key[len(e.Key)-1].Type.Base() == catalogue.UUID)),
		pair("Within", span(e.Reconcile.Within)),
		pair("Retention", jen.Id("Retention")),
	))
	declarations := []jen.Code{jen.Func().Id("init").Params().Block(
		jen.Const().Id("query").Op("=").Add(multiline(query)),
		jen.Id("reconcileRules").Op("=").Append(jen.Id("reconcileRules"), rule),
	)}
	if len(e.ID) > 0 {
		declarations = append(declarations, g.repairMethod(e))
	}
	return declarations, err
}

// multiline makes a string literal, which is raw if possible.
func multiline(text string) jen.Code {
	if strconv.CanBackquote(strings.ReplaceAll(text, "\n", "")) {
		return jen.Id("`\n" + text + "`")
	}
	return jen.Lit(text)
}

// allNames makes literals of an event's name and the former names of all its versions.
func (g *generator) allNames(name string) (literals []jen.Code) {
	names := []string{name}
	for _, e := range g.catalogue.Events {
		for _, f := range e.PreviousNames {
			former, _, _ := strings.Cut(f.Name, "@")
			if e.Name == name && !slices.Contains(names, former) {
				names = append(names, former)
			}
		}
	}
	for _, name := range names {
		literals = append(literals, jen.Lit(name))
	}
	return literals
}

func (g *generator) reconcileQuery(r *catalogue.Reconcile) (string, error) {
	t, err := template.ParseFS(embedded.Templates, g.dialect.Engine+"/reconcile.sql.tmpl")
	if err != nil {
		return "", err
	}
	quote := g.dialect.Quote
	names := struct{ Table, Key, Since string }{quote(r.Table), quote(r.Key), quote(r.Since)}
	if r.Schema != "" {
		names.Table = quote(r.Schema) + "." + names.Table
	}
	var b strings.Builder
	err = t.Execute(&b, names)
	return strings.TrimSpace(b.String()), err
}

// repairMethod makes:
//
//	func (s *Store) RepairChargeCreatedV1(
//		rebuild func(ctx context.Context, tx pgx.Tx, key string) (ChargeCreatedV1, error),
//	) reconcile.Repair {
//		transact := outboxstore.Transactor(s.ready())
//		return reconcile.NewRepair(transact, rebuild, s.EnqueueChargeCreatedV1)
//	}
func (g *generator) repairMethod(e *catalogue.Event) jen.Code {
	name := "Repair" + e.GoName
	rebuild := jen.Id("rebuild").Func().Params(ctxParam(), g.txParam(), jen.Id("key").String()).
		Add(results(jen.Id(e.GoName), jen.Error()))
	return comment(name+" returns an entry for operate.Config.Repairs. rebuild reads the row with "+
		"the given key and returns its event, which is then enqueued in tx.").Line().
		Func().Add(storeReceiver()).Id(name).Add(longParams(rebuild)).Qual(reconcilePath, "Repair").
		Block(
			jen.Id("transact").Op(":=").Qual(path.Join(g.importPath, adapterDir), "Transactor").
				Call(jen.Id("s").Dot("ready").Call()),
			jen.Return(jen.Qual(reconcilePath, "NewRepair").
				Call(jen.Id("transact"), jen.Id("rebuild"), jen.Id("s").Dot("Enqueue"+e.GoName))),
		)
}
