package golang

import (
	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// setMethod makes the interface method of a consumer that handles its events in sets:
//
//	HandleOrderPlacedV1Set(
//		ctx context.Context, tx StockSetTx, all []inbox.Delivered[OrderPlacedV1],
//	) error
func (g *generator) setMethod(c *catalogue.Consumer, e *catalogue.Event) jen.Code {
	return jen.Id("Handle" + e.GoName + "Set").
		Add(longParams(ctxParam(), jen.Id("tx").Id(c.GoName+"SetTx"), g.setParam("all", e))).Error()
}

func (g *generator) setParam(name string, e *catalogue.Event) jen.Code {
	return jen.Id(name).Index().Add(inbox("Delivered")).Types(g.payloadType(e))
}

// joinSet makes the call that ends the route of a consumer with sets. The callback's parameter is
// named items, because the name all could hide an imported package.
//
//	inbox.JoinSet(ctx, m, e, func(ctx context.Context, items []inbox.Delivered[…]) error {
//		return c.HandleOrderPlacedV1Set(ctx, StockSetTx{Tx: tx}, items)
//	})
func (g *generator) joinSet(c *catalogue.Consumer, e *catalogue.Event, value string) jen.Code {
	return inbox("JoinSet").Call(jen.Id("ctx"), jen.Id("m"), jen.Id(value),
		jen.Func().Params(ctxParam(), g.setParam("items", e)).Error().Block(
			jen.Return(jen.Id("c").Dot("Handle"+e.GoName+"Set").Call(jen.Id("ctx"),
				jen.Id(c.GoName+"SetTx").Values(pair("Tx", jen.Id("tx"))), jen.Id("items")))))
}

// setTx makes the following, if the consumer has sets:
//
//	type StockSetTx struct{ pgx.Tx }
//
//	func (tx StockSetTx) For(m *outbox.Message) StockTx {
//		return StockTx{Tx: tx.Tx, Message: m}
//	}
func (g *generator) setTx(c *catalogue.Consumer) []jen.Code {
	if c.Set == 0 {
		return nil
	}
	name, single := c.GoName+"SetTx", c.GoName+"Tx"
	all := []jen.Code{
		comment(name + ` is the transaction in which consumer "` + c.Name +
			`" handles a set of events. Do not commit or roll it back.`).Line().
			Type().Id(name).Struct(g.txType()),
		comment("For returns tx for enqueueing events and jobs on behalf of m, a message of " +
			"the set.").Line().
			Func().Params(jen.Id("tx").Id(name)).Id("For").Params(messageParam()).Id(single).
			Block(jen.Return(jen.Id(single).
				Values(pair("Tx", selector("tx", "Tx")), pair("Message", jen.Id("m"))))),
	}
	for _, f := range c.PreviousNames {
		all = append(all, formerName(f.GoName+"SetTx", name, jen.Type()))
	}
	return all
}
