package golang

import (
	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// This file generates deprecated aliases for the former names of renamed declarations, so that a
// rename breaks no code.

// formerTypes makes the former names of a type and of what belongs to it.
func formerTypes(t *catalogue.Type) []jen.Code {
	var all []jen.Code
	for _, f := range t.PreviousNames {
		all = append(all, formerName(f.GoName, t.GoName, jen.Type()))
		if t.Union != nil && t.Union.Open {
			all = append(all, formerName("Unknown"+f.GoName, unknownName(t), jen.Type()))
		}
	}
	if t.Enum == nil {
		return all
	}
	for _, v := range t.Enum.Values {
		for _, former := range v.PreviousGoNames {
			all = append(all, formerName(former, v.GoName, jen.Const()))
		}
	}
	return all
}

// formerName makes:
//
//	// Price is the former name of Money.
//	//
//	// Deprecated: use Money.
//	type Price = Money
func formerName(former, name string, keyword *jen.Statement) jen.Code {
	return deprecatedComment("use "+name, former+" is the former name of "+name+".").Line().
		Add(keyword).Id(former).Op("=").Id(name)
}

// formerEvents makes the former names of an event and, if it is the catalogue's own, of the methods
// that enqueue it:
//
//	// EnqueueOrderCreatedV1 is the former name of EnqueueOrderPlacedV1.
//	//
//	// Deprecated: use EnqueueOrderPlacedV1.
//	func (s *Store) EnqueueOrderCreatedV1(
//		ctx context.Context, tx pgx.Tx, e OrderPlacedV1, opts ...outbox.EnqueueOption,
//	) (outbox.ID, error) {
//		return s.EnqueueOrderPlacedV1(ctx, tx, e, opts...)
//	}
func (g *generator) formerEvents(e *catalogue.Event) []jen.Code {
	var all []jen.Code
	method := func(verb, former, first string, param jen.Code) {
		name := verb + e.GoName
		all = append(all, deprecatedComment("use "+name, verb+former+" is the former name of "+
			name+".").Line().
			Func().Add(storeReceiver()).Id(verb+former).
			Add(longParams(ctxParam(), param, jen.Id("e").Id(e.GoName), optionsParam())).
			Add(results(outbox("ID"), jen.Error())).
			Block(jen.Return(jen.Id("s").Dot(name).Call(jen.Id("ctx"), jen.Id(first),
				jen.Id("e"), jen.Id("opts").Op("...")))))
	}
	for _, f := range e.PreviousNames {
		all = append(all, formerName(f.GoName, e.GoName, jen.Type()))
		if !g.hasStore() || !isEnqueued(e) {
			continue
		}
		method("Enqueue", f.GoName, "tx", g.txParam())
		if g.driver.Batch.Name != "" {
			method("Queue", f.GoName, "batch", g.batchParam())
		}
	}
	return all
}

// formerEmits makes the former names of the method by which a consumer enqueues an event:
//
//	// EnqueueStockHeldV1 is the former name of EnqueueStockReservedV1.
//	//
//	// Deprecated: use EnqueueStockReservedV1.
//	func (tx InventoryTx) EnqueueStockHeldV1(
//		ctx context.Context, e StockReservedV1, opts ...outbox.EnqueueOption,
//	) (outbox.ID, error) {
//		return tx.EnqueueStockReservedV1(ctx, e, opts...)
//	}
func formerEmits(c *catalogue.Consumer, e *catalogue.Event) []jen.Code {
	var all []jen.Code
	name := "Enqueue" + e.GoName
	for _, f := range e.PreviousNames {
		former := "Enqueue" + f.GoName
		all = append(all, deprecatedComment("use "+name, former+" is the former name of "+name+".").
			Line().Func().Add(txReceiver(c)).Id(former).
			Add(longParams(ctxParam(), jen.Id("e").Id(e.GoName), optionsParam())).
			Add(results(outbox("ID"), jen.Error())).
			Block(jen.Return(jen.Id("tx").Dot(name).Call(jen.Id("ctx"), jen.Id("e"),
				jen.Id("opts").Op("...")))))
	}
	return all
}

// formerConsumers makes the former names of what is generated for a consumer:
//
//	// NewStock is the former name of NewInventory.
//	//
//	// Deprecated: use NewInventory.
//	func NewStock(store *Store, c InventoryConsumer) *inbox.Inbox[pgx.Tx] {
//		return NewInventory(store, c)
//	}
func (g *generator) formerConsumers(c *catalogue.Consumer) []jen.Code {
	var all []jen.Code
	for _, f := range c.PreviousNames {
		name := "New" + c.GoName
		all = append(all,
			formerName(f.GoName+"Consumer", c.GoName+"Consumer", jen.Type()),
			formerName(f.GoName+"Tx", c.GoName+"Tx", jen.Type()),
			deprecatedComment("use "+name, "New"+f.GoName+" is the former name of "+name+".").
				Line().Func().Id("New"+f.GoName).
				Params(jen.Id("store").Op("*").Id("Store"), jen.Id("c").Id(c.GoName+"Consumer")).
				Op("*").Add(inbox("Inbox")).Types(g.txType()).
				Block(jen.Return(jen.Id(name).Call(jen.Id("store"), jen.Id("c")))))
	}
	return all
}
