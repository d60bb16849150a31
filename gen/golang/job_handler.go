package golang

import (
	"strings"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// jobTx makes a job's transaction, with a method for each event and job that it emits:
//
//	type PaymentCaptureTx struct {
//		pgx.Tx
//		Job jobs.Info
//	}
func (g *generator) jobTx(j *catalogue.Job) []jen.Code {
	name := j.Stem + "Tx"
	all := []jen.Code{
		comment(name+" is a transaction of "+j.TypeName()+". Do not commit or roll it back.").
			Line().Type().Id(name).Struct(g.txType(), jen.Id("Job").Add(jobs("Info"))),
	}
	emitter := &catalogue.Consumer{GoName: j.Stem, Emits: j.Emits, Enqueues: j.Enqueues}
	return append(all, emitMethods(emitter, "Job")...)
}

// jobTxValue makes:
//
//	PaymentCaptureTx{Tx: tx.(pgx.Tx), Job: info}
func (g *generator) jobTxValue(j *catalogue.Job, info jen.Code) jen.Code {
	return jen.Id(j.Stem+"Tx").
		Values(pair("Tx", jen.Id("tx").Assert(g.txType())), pair("Job", info))
}

// jobHandle makes:
//
//	type PaymentCaptureJob struct {
//		jobs.Info
//		attempt *jobs.Attempt
//	}
func jobHandle(j *catalogue.Job) jen.Code {
	name := j.Stem + "Job"
	return comment(name+" is a running "+j.TypeName()+". It holds no connection.").Line().
		Type().Id(name).Struct(jobs("Info"), jen.Id("attempt").Op("*").Add(jobs("Attempt")))
}

// jobResults makes the results of the function that completes a job.
func jobResults(j *catalogue.Job) jen.Code {
	if len(j.Result) == 0 {
		return jen.Error()
	}
	return results(jen.Id(j.Stem+"Result"), jen.Error())
}

// returnJobResults makes the result list and body of a function that returns what call returns, as
// (any, error). For a job without a result, call returns only an error:
//
//	(any, error) { return nil, call }
func returnJobResults(j *catalogue.Job, call jen.Code) jen.Code {
	if len(j.Result) == 0 {
		call = jen.List(jen.Nil(), call)
	}
	return results(jen.Any(), jen.Error()).Block(jen.Return(call))
}

// completeJob makes:
//
//	func (j PaymentCaptureJob) Complete(
//		ctx context.Context, f func(tx PaymentCaptureTx) (PaymentCaptureResult, error),
//	) error
func (g *generator) completeJob(j *catalogue.Job) jen.Code {
	f := jen.Id("f").Func().Params(jen.Id("tx").Id(j.Stem + "Tx")).Add(jobResults(j))
	call := jen.Id("f").Call(g.jobTxValue(j, selector("j", "Info")))
	return comment("Complete runs f in the transaction that completes the job, so f's writes " +
		"happen once. The handler should return its error.").Line().
		Func().Params(jen.Id("j").Id(j.Stem + "Job")).Id("Complete").
		Add(longParams(ctxParam(), f)).Error().
		Block(jen.Return(selector("j", "attempt", "Complete").Call(jen.Id("ctx"),
			jen.Func().Params(jen.Id("tx").Any()).Add(returnJobResults(j, call)))))
}

// checkpointJob makes:
//
//	func (j PaymentCaptureJob) Checkpoint(
//		ctx context.Context, cursor string, f func(tx PaymentCaptureTx) error,
//	) error
func (g *generator) checkpointJob(j *catalogue.Job) jen.Code {
	f := jen.Id("f").Func().Params(jen.Id("tx").Id(j.Stem + "Tx")).Error()
	return comment("Checkpoint commits the writes of f, which may be nil, together with cursor. " +
		"Later attempts find it in Cursor, and operators see it as progress. The handler should " +
		"return any error.").Line().
		Func().Params(jen.Id("j").Id(j.Stem + "Job")).Id("Checkpoint").
		Add(longParams(ctxParam(), jen.Id("cursor").String(), f)).Error().
		Block(jen.Return(selector("j", "attempt", "Checkpoint").Call(
			jen.Id("ctx"), jen.Id("cursor"), jen.Func().Params(jen.Id("tx").Any()).Error().Block(
				jen.If(jen.Id("f").Op("==").Nil()).Block(jen.Return(jen.Nil())),
				jen.Return(jen.Id("f").Call(g.jobTxValue(j, selector("j", "Info")))),
			))))
}

// queueSource returns a queue's file, such as billing_queue.gen.go:
//
//	type BillingWorker interface { RunLedgerCloseV1(…) error }
//
//	func BillingQueue(w BillingWorker) jobs.Queue
func (g *generator) queueSource(q *catalogue.Queue) source {
	var methods, routes []jen.Code
	for _, j := range q.Jobs {
		methods, routes = append(methods, workerMethod(j)), append(routes, g.jobRoute(j))
		if j.OnDead != nil {
			methods = append(methods, deathMethod(j))
		}
	}
	fields := []jen.Code{pair("Name", jen.Lit(q.Name))}
	if q.Workers > 0 {
		fields = append(fields, pair("Workers", jen.Lit(q.Workers)))
	}
	if q.Limit > 0 {
		fields = append(fields, pair("Limit", jen.Lit(q.Limit)))
	}
	if q.Rate > 0 {
		fields = append(fields, pair("Rate",
			jobs("Rate").Values(pair("Jobs", jen.Lit(q.Rate)), pair("Per", span(q.RatePer)))))
	}
	if q.DeadRetention > 0 {
		fields = append(fields, pair("DeadRetention", span(q.DeadRetention)))
	}
	if q.CancelledRetention > 0 {
		fields = append(fields, pair("CancelledRetention", span(q.CancelledRetention)))
	}
	fields = append(fields, pair("Routes", jen.Index().Add(jobs("Route"), valueLines(routes...))))
	worker, queue := q.GoName+"Worker", q.GoName+"Queue"
	name := strings.NewReplacer("-", "_", ".", "_").Replace(q.Name) + "_queue.gen.go"
	return source{name: name, declarations: []jen.Code{
		comment(worker+` runs the jobs of the "`+q.Name+`" queue. Writes in a job's `+
			"transaction happen once; other effects can repeat.", sentence(q.Doc)).Line().
			Type().Id(worker).Interface(methods...),
		comment(queue + ` returns the "` + q.Name + `" queue, for jobs.NewRunner.`).Line().
			Func().Id(queue).Params(jen.Id("w").Id(worker)).Add(jobs("Queue")).
			Block(jen.Return(jobs("Queue").Add(valueLines(fields...)))),
	}}
}

func workerMethod(j *catalogue.Job) jen.Code {
	name, args := jen.Id("Run"+j.GoName), jen.Id("a").Id(j.GoName)
	if j.Transaction {
		return name.Params(ctxParam(), jen.Id("tx").Id(j.Stem+"Tx"), args).Add(jobResults(j))
	}
	return name.Params(ctxParam(), jen.Id("job").Id(j.Stem+"Job"), args).Error()
}

// jobRoute makes:
//
//	{Type: jobLedgerCloseV1, RunTx: func(…) (any, error) { return nil, w.RunLedgerCloseV1(…) }}
func (g *generator) jobRoute(j *catalogue.Job) jen.Code {
	call := func(handle jen.Code) jen.Code {
		return selector("w", "Run"+j.GoName).
			Call(jen.Id("ctx"), handle, jen.Id("a").Assert(jen.Id(j.GoName)))
	}
	fields, args := []jen.Code{pair("Type", jen.Id("job"+j.GoName))}, jen.Id("a").Add(jobs("Args"))
	if j.Transaction {
		fields = append(fields, pair("RunTx", jen.Func().
			Params(ctxParam(), jen.Id("tx").Any(), jen.Id("job").Add(jobs("Info")), args).
			Add(returnJobResults(j, call(g.jobTxValue(j, jen.Id("job")))))))
	} else {
		handle := jen.Id(j.Stem+"Job").Values(selector("job", "Info"), jen.Id("job"))
		fields = append(fields, pair("Run", jen.Func().
			Params(ctxParam(), jen.Id("job").Op("*").Add(jobs("Attempt")), args).Error().
			Block(jen.Return(call(handle)))))
	}
	if j.OnDead != nil {
		fields = append(fields, pair("OnDead", g.deathRoute(j)))
	}
	return valueLines(fields...)
}
