package catalogue

import "github.com/outboxgen/outboxgen/gen/diag"

// The Go names of jobs and endpoints, apart from their bodies. %s is the Go name, or a job's stem.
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

// workNames claims the package-level names of queues, jobs and endpoints.
func (k *checker) workNames(claim func(patterns []string, name, what, help string, pos diag.Pos)) {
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
	}
	for _, e := range k.Endpoints {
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
