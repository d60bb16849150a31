package golang

import (
	"slices"
	"strings"
	"time"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

const idempotencyPath = runtimePath + "/idempotency"

func idempotency(name string) *jen.Statement { return jen.Qual(idempotencyPath, name) }

// endpointSources returns a file for each endpoint, and one for the HTTP API.
func (g *generator) endpointSources() []func() source {
	sources := []func() source{g.apiSource}
	for _, e := range g.catalogue.Endpoints {
		sources = append(sources, func() source {
			return source{
				name: strings.TrimSuffix(e.FileName, "_bodies.gen.go") + "_endpoint.gen.go",
				declarations: slices.Concat(
					[]jen.Code{g.endpointValue(e)}, endpointErrors(e),
					g.entryPoints(e), g.routeDeclarations(e), g.endpointTx(e)),
			}
		})
	}
	return sources
}

// entryPoints makes the ways to serve an endpoint without its route. Do and the middleware would
// start no job, so an endpoint with finish has neither.
func (g *generator) entryPoints(e *catalogue.Endpoint) []jen.Code {
	if e.Finish != nil {
		return []jen.Code{g.finishMethod(e)}
	}
	return []jen.Code{g.doMethod(e), g.middlewareMethod(e), g.txFrom(e)}
}

func endpointVar(e *catalogue.Endpoint) *jen.Statement { return jen.Id("endpoint" + e.GoName) }

// endpointValue makes:
//
//	var endpointChargeCreate = &idempotency.Endpoint{Name: "charge.create", …}
func (g *generator) endpointValue(e *catalogue.Endpoint) jen.Code {
	var fields, errs []jen.Code
	add := func(isSet bool, name string, value jen.Code) {
		if isSet {
			fields = append(fields, pair(name, value))
		}
	}
	var ignore []string
	for _, path := range e.Ignore {
		ignore = append(ignore, strings.Join(path, "."))
	}
	for _, x := range e.Errors {
		errs = append(errs, jen.Id(x.GoName))
	}
	add(true, "Name", jen.Lit(e.Name))
	add(e.Scope == "none", "Unscoped", jen.True())
	add(e.Key == "text", "TextKey", jen.True())
	add(e.OptionalKey, "OptionalKey", jen.True())
	add(len(e.Request) > 0, "Request", jen.Id(e.GoName+"Request").Values())
	if t := g.personalBody(e.Name, "request"); t != nil {
		add(true, "PublicRequest", publicPaths(t.Fields))
	}
	if t := g.personalBody(e.Name, "response"); t != nil {
		add(true, "Response", jen.Id(t.GoName).Values())
		add(true, "PublicResponse", publicPaths(t.Fields))
	}
	add(ignore != nil, "Ignore", texts(ignore))
	add(len(e.Headers) > 0, "Headers", texts(e.Headers))
	add(errs != nil, "Errors", jen.Index().Op("*").Add(idempotency("Error"), valueLines(errs...)))
	add(true, "Emits", emitsList(e.Emits, e.Enqueues))
	add(true, "TTL", timeSpan(e.TTL))
	add(e.Isolation != "", "Isolation", jen.Lit(e.Isolation))
	add(true, "Timeout", timeSpan(e.Timeout))
	add(e.Wait > 0, "Wait", timeSpan(e.Wait))
	add(true, "MaxRequestBytes", jen.Lit(e.MaxRequestBytes))
	add(true, "MaxResponseBytes", jen.Lit(e.MaxResponseBytes))
	return jen.Var().Add(endpointVar(e)).Op("=").Op("&").
		Add(idempotency("Endpoint"), valueLines(append(fields, g.routeFields(e)...)...))
}

// timeSpan makes:
//
//	24 * time.Hour
func timeSpan(d time.Duration) jen.Code {
	n, unit := inUnits(d)
	return integer(n).Op("*").Qual("time", unit)
}

// endpointErrors makes:
//
//	var ErrChargeCreateDeclined = &idempotency.Error{Code: "declined", Status: 402, Store: true}
func endpointErrors(e *catalogue.Endpoint) (all []jen.Code) {
	for _, x := range e.Errors {
		all = append(all,
			comment(x.GoName+` is the error "`+x.Name+`" of `+e.Name+".", sentence(x.Doc)).Line().
				Var().Id(x.GoName).Op("=").Op("&").Add(idempotency("Error")).
				Values(pair("Code", jen.Lit(x.Name)), pair("Status", jen.Lit(x.Status)),
					pair("Store", jen.Lit(x.Store))))
	}
	return all
}

// doMethod makes:
//
//	func (s *Store) DoChargeCreate(
//		ctx context.Context, r idempotency.Request,
//		f func(ctx context.Context, tx ChargeCreateTx) ([]byte, error),
//		opts ...idempotency.Option,
//	) (idempotency.Result, error)
func (g *generator) doMethod(e *catalogue.Endpoint) jen.Code {
	doc := " runs f once per key, and stores its response in the same transaction. Retries get " +
		"that response. Test errors against idempotency.ErrKey, ErrInFlight and ErrMismatch."
	return g.callMethod(e, "Do", doc, jen.Index().Byte())
}

// finishMethod makes the following for an endpoint with finish:
//
//	func (s *Store) FinishChargeCreate(
//		ctx context.Context, r idempotency.Request,
//		f func(ctx context.Context, tx ChargeCreateTx) (PaymentCaptureV1, error),
//		opts ...idempotency.Option,
//	) (idempotency.Result, error)
func (g *generator) finishMethod(e *catalogue.Endpoint) jen.Code {
	doc := " runs f once per key, enqueues the job that f returns, and answers with the job's " +
		"result as JSON. It returns idempotency.ErrInFlight if the job takes too long. Also test " +
		"errors against idempotency.ErrKey and ErrMismatch."
	return g.callMethod(e, "Finish", doc, jen.Id(e.Finish.Job.GoName))
}

// callMethod makes the Store method that wraps idempotency.Do or idempotency.Finish, as verb says.
// out is the type that the method's callback returns.
func (g *generator) callMethod(e *catalogue.Endpoint, verb, doc string, out jen.Code) jen.Code {
	name, body := verb+e.GoName, results(out, jen.Error())
	return deprecatedComment(e.Deprecated, name+doc, sentence(e.Doc)).Line().
		Func().Params(jen.Id("s").Op("*").Id("Store")).Id(name).
		Add(argumentLines(
			jen.List(ctxParam(), jen.Id("r").Add(idempotency("Request"))),
			jen.Id("f").Func().Params(ctxParam(), jen.Id("tx").Id(e.GoName+"Tx")).Add(body),
			endpointOptions(),
		), results(idempotency("Result"), jen.Error())).
		Block(
			jen.Id("handle").Op(":=").Func().Params(ctxParam(), g.txParam()).Add(body).
				Block(jen.Return(jen.Id("f").Call(jen.Id("ctx"), wrapTx(e, jen.Id("tx"))))),
			jen.Return(idempotency(verb).Call(jen.Id("ctx"), jen.Id("s"), endpointVar(e),
				jen.Id("r"), jen.Id("handle"), jen.Id("opts").Op("..."))),
		)
}

func endpointOptions() jen.Code { return jen.Id("opts").Op("...").Add(idempotency("Option")) }

func wrapTx(e *catalogue.Endpoint, tx jen.Code) jen.Code {
	return jen.Id(e.GoName + "Tx").Values(pair("Tx", tx))
}

// scopeParam makes the parameter:
//
//	scope func(*http.Request) string
func scopeParam() jen.Code {
	return jen.Id("scope").Func().Params(jen.Op("*").Qual("net/http", "Request")).String()
}

const scopeDoc = ` scope returns a stable id of the caller; with "scope: none" it may be nil.`

func httpHandler() *jen.Statement { return jen.Qual("net/http", "Handler") }

// middlewareMethod makes:
//
//	func (s *Store) ChargeCreateMiddleware(
//		scope func(*http.Request) string, opts ...idempotency.Option,
//	) func(http.Handler) http.Handler
func (g *generator) middlewareMethod(e *catalogue.Endpoint) jen.Code {
	name := e.GoName + "Middleware"
	return deprecatedComment(e.Deprecated, name+" makes a handler idempotent. The handler must "+
		"write through "+e.GoName+"TxFrom."+scopeDoc).Line().
		Func().Params(jen.Id("s").Op("*").Id("Store")).Id(name).
		Add(longParams(scopeParam(), endpointOptions())).
		Func().Params(httpHandler()).Add(httpHandler()).
		Block(jen.Return(idempotency("Middleware").
			Call(jen.Id("s"), endpointVar(e), jen.Id("scope"), jen.Id("opts").Op("..."))))
}

// txFrom makes:
//
//	func ChargeCreateTxFrom(ctx context.Context) ChargeCreateTx
func (g *generator) txFrom(e *catalogue.Endpoint) jen.Code {
	name := e.GoName + "TxFrom"
	return comment(name + " returns the request's transaction. It panics unless ctx comes from " +
		e.GoName + "Middleware.").Line().
		Func().Id(name).Params(ctxParam()).Id(e.GoName + "Tx").
		Block(jen.Return(wrapTx(e,
			idempotency("TxFrom").Types(g.txType()).Call(jen.Id("ctx"), endpointVar(e)))))
}

// endpointTx makes the following, with a method for each event and job that the endpoint emits:
//
//	type ChargeCreateTx struct{ pgx.Tx }
func (g *generator) endpointTx(e *catalogue.Endpoint) []jen.Code {
	name := e.GoName + "Tx"
	emitter := &catalogue.Consumer{GoName: e.GoName, Emits: e.Emits, Enqueues: e.Enqueues}
	param, argument := ctxParam(), jen.Id("ctx")
	if g.driver.Tx.Path == "database/sql" {
		param, argument = jen.Null(), jen.Null()
	}
	return append([]jen.Code{
		comment(name + " is the transaction of a request to " + e.Name + ". It commits with the " +
			"key after the handler returns.").Line().Type().Id(name).Struct(g.txType()),
		comment("Commit rolls back and fails, since a retry would repeat writes that were "+
			"committed without the key.").Line().
			Func().Add(txReceiver(emitter)).Id("Commit").Params(param).Error().Block(
			jen.Id("_").Op("=").Add(selector("tx", "Rollback")).Call(argument),
			jen.Return(idempotency("ErrTxEnded"))),
	}, emitMethods(emitter, "")...)
}
