package catalogue

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// The patterns of the Go names generated for queues, jobs and endpoints, apart from their bodies.
// %s is the declaration's Go name, or a job's Stem.
var (
	queueNames    = []string{"%sQueue", "%sWorker"}
	jobNames      = []string{"%sTx", "%sJob"}
	endpointNames = []string{"%sTx", "%sTxFrom", "%sEndpoint", "Do%s", "%sMiddleware"}
	routeNames    = []string{"%sHandler", "%sResponse"}
)

// These names are reserved only in catalogues that have jobs, or endpoints with routes.
var (
	jobFixedNames      = []string{"JobTypes"}
	endpointFixedNames = []string{"API", "NewHandler", "Client", "NewClient"}
)

// clientFields are the fields of the generated Client, which also has a method for each route.
var clientFields = []string{
	"Client", "BaseURL", "HTTP", "Header", "MaxAttempts", "MinDelay", "MaxDelay",
}

// problemCodes are the codes of the errors that package idempotency sends. Clients identify errors
// by code, so a declared error needs another.
var problemCodes = []string{
	"idempotency_key_in_flight", "idempotency_key_invalid", "idempotency_key_reused",
	"idempotency_scope_missing", "idempotency_transaction_ended", "request_failed",
	"request_invalid", "request_media_type", "request_too_large", "request_unconfirmed",
}

// checkEndpointNames reports names that conflict with those of package idempotency.
func (k *checker) checkEndpointNames(e *Endpoint) {
	if e.Path != "" && slices.Contains(clientFields, e.GoName) {
		k.add(diag.New(diag.NameReserved, e.Pos,
			"endpoint %s conflicts with the field %s of the generated client", e.Name, e.GoName).
			WithHelp("add a verb, such as %s.create", e.Name))
	}
	for _, x := range e.Errors {
		if slices.Contains(problemCodes, x.Name) {
			k.add(diag.New(diag.NameReserved, x.Pos, "%s is the code of a built-in error", x.Name).
				WithHelp("choose another name, so that clients can tell them apart"))
		}
	}
}

// claimWorkNames claims the package-level names of queues, jobs and endpoints.
func (k *checker) claimWorkNames(
	claim func(patterns []string, name, what, help string, pos diag.Pos),
) {
	const help = "rename one of them"
	fixed := func(names []string, what string) {
		for _, name := range names {
			claim([]string{"%s"}, name, what, "choose another name", k.pos)
		}
	}
	for _, q := range k.Queues {
		if q.GoName != "" {
			claim(queueNames, q.GoName, "queue "+q.Name, help, q.Pos)
		}
	}
	for _, j := range k.Jobs {
		fixed(jobFixedNames, "the generated list of jobs")
		claim(jobNames, j.Stem, "job "+j.TypeName(), help, j.Pos)
		if j.OnDead != nil {
			claim([]string{"%sDeadTx"}, j.Stem, "on_dead of "+j.TypeName(), help, j.Pos)
		}
	}
	for _, e := range k.Endpoints {
		k.checkEndpointNames(e)
		claim(endpointNames, e.GoName, "endpoint "+e.Name, help, e.Pos)
		if e.Path != "" {
			fixed(endpointFixedNames, "part of the generated HTTP API")
			claim(routeNames, e.GoName, "endpoint "+e.Name, help, e.Pos)
		}
		for _, x := range e.Errors {
			claim([]string{"%s"}, x.GoName, "error "+x.Name+" of "+e.Name, help, x.Pos)
		}
	}
}
