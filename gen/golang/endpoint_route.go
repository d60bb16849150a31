package golang

import (
	"slices"
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// routeFields makes the fields of an idempotency.Endpoint that describe its route.
func (g *generator) routeFields(e *catalogue.Endpoint) []jen.Code {
	if e.Path == "" {
		return nil
	}
	fields := []jen.Code{
		pair("Method", jen.Lit(e.Method)), pair("Path", jen.Lit(e.Path)),
		pair("Status", jen.Lit(e.Status)),
	}
	var params []jen.Code
	for _, f := range e.Params {
		number := f.Encode == "" && f.Type.Base().IsInteger()
		params = append(params, jen.Values(pair("Name", jen.Lit(f.Name)),
			pair("Member", jen.Lit(f.JSONName)), pair("Number", jen.Lit(number))))
	}
	if params != nil {
		fields = append(fields,
			pair("Params", jen.Index().Add(idempotency("Param"), valueLines(params...))))
	}
	if e.Finish == nil {
		return fields
	}
	if slices.ContainsFunc(g.bodies[e.Name], isResponse) {
		fields = append(fields, pair("NewResponse",
			jen.Func().Params().Any().Add(shortBody(jen.Return(jen.New(responseType(e)))))))
	}
	return append(fields, pair("Finish", jen.True()), pair("FinishWait", timeSpan(e.Finish.Wait)))
}

func requestParam(e *catalogue.Endpoint) jen.Code { return jen.Id("r").Id(e.GoName + "Request") }
func responseType(e *catalogue.Endpoint) jen.Code { return jen.Id(e.GoName + "Response") }

// routeDeclarations makes:
//
//	type ChargeCreateEndpoint interface { ChargeCreate(…) (ChargeCreateResponse, error) }
//
//	func (s *Store) ChargeCreateHandler(api ChargeCreateEndpoint, scope …) http.Handler
//
//	func (c *Client) ChargeCreate(…) (ChargeCreateResponse, error)
func (g *generator) routeDeclarations(e *catalogue.Endpoint) []jen.Code {
	if e.Path == "" {
		return nil
	}
	route, api, name := e.Method+" "+e.Path, e.GoName+"Endpoint", e.GoName+"Handler"
	out, constructor, doc := responseType(e), "Handler", api+" handles "+route+"."
	args := []jen.Code{jen.Id("s"), endpointVar(e), jen.Id("scope"), jen.Id("handle")}
	if e.Finish != nil {
		out, constructor = jen.Id(e.Finish.Job.GoName), "FinishHandler"
		doc += " It returns the arguments of the job whose result is the response."
	}
	return []jen.Code{
		comment(doc, sentence(e.Doc)).Line().Type().Id(api).Interface(jen.Id(e.GoName).Add(
			longParams(ctxParam(), jen.Id("tx").Id(e.GoName+"Tx"), requestParam(e)),
			results(out, jen.Error()))),
		comment(name+" returns the handler for "+route+"."+scopeDoc).Line().
			Func().Params(jen.Id("s").Op("*").Id("Store")).Id(name).
			Add(longParams(jen.Id("api").Id(api), scopeParam(), endpointOptions()), httpHandler()).
			Block(
				jen.Id("handle").Op(":=").Func().
					Add(longParams(ctxParam(), g.txParam(), requestParam(e))).
					Add(results(out, jen.Error())).Block(jen.Return(selector("api", e.GoName).
					Call(jen.Id("ctx"), wrapTx(e, jen.Id("tx")), jen.Id("r")))),
				jen.Return(idempotency(constructor).
					Call(append(args, jen.Id("opts").Op("..."))...)),
			),
		clientMethod(e),
	}
}

func clientMethod(e *catalogue.Endpoint) jen.Code {
	options := jen.Id("opts").Op("...").Add(idempotency("CallOption"))
	return deprecatedComment(e.Deprecated, e.GoName+" sends "+e.Method+" "+e.Path+
		", and retries with the same key.").Line().
		Func().Params(jen.Id("c").Op("*").Id("Client")).Id(e.GoName).
		Add(longParams(ctxParam(), requestParam(e), options),
			results(responseType(e), jen.Error())).
		Block(jen.Return(idempotency("Call").Types(responseType(e)).Call(
			jen.Id("ctx"), jen.Op("&").Add(selector("c", "Client")), endpointVar(e),
			jen.Op("&").Id("r"), jen.Id("opts").Op("..."))))
}

// apiSource returns endpoints.gen.go, which declares API, NewHandler, Client and NewClient.
func (g *generator) apiSource() source {
	var embedded []jen.Code
	body := []jen.Code{jen.Id("mux").Op(":=").Qual("net/http", "NewServeMux").Call()}
	for _, e := range g.catalogue.Endpoints {
		if e.Path == "" {
			continue
		}
		pattern := e.Method + " " + e.Path
		if strings.HasSuffix(pattern, "/") {
			pattern += "{$}" // Match only this path, and not the paths below it.
		}
		embedded = append(embedded, jen.Id(e.GoName+"Endpoint"))
		body = append(body, selector("mux", "Handle").Call(jen.Lit(pattern),
			selector("store", e.GoName+"Handler").
				Call(jen.Id("api"), jen.Id("scope"), jen.Id("opts").Op("..."))))
	}
	if embedded == nil {
		return source{}
	}
	return source{name: "endpoints.gen.go", declarations: []jen.Code{
		comment("API handles every endpoint that has a route.").Line().
			Type().Id("API").Interface(embedded...),
		comment("NewHandler serves the routes in openapi.json. Put authentication in front of it."+
			scopeDoc).Line().Func().Id("NewHandler").
			Add(longParams(jen.Id("store").Op("*").Id("Store"), jen.Id("api").Id("API"),
				scopeParam(), endpointOptions()), httpHandler()).
			Block(append(body, jen.Return(jen.Id("mux")))...),
		comment("Client calls the routes. Set its fields before the first call.").Line().
			Type().Id("Client").Struct(idempotency("Client")),
		comment("NewClient returns a client for the service at baseURL.").Line().
			Func().Id("NewClient").Params(jen.Id("baseURL").String()).Op("*").Id("Client").
			Block(jen.Return(jen.Op("&").Id("Client").
				Values(idempotency("Client").Values(pair("BaseURL", jen.Id("baseURL")))))),
	}}
}
