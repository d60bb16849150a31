package golang

import (
	"slices"
	"time"

	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

const jobsPath = runtimePath + "/jobs"

func jobs(name string) *jen.Statement { return jen.Qual(jobsPath, name) }

// jobSources returns the files that enqueue and run jobs.
func (g *generator) jobSources() (sources []func() source) {
	if len(g.catalogue.Jobs) == 0 {
		return nil
	}
	for _, j := range g.catalogue.Jobs {
		sources = append(sources, func() source { return g.jobHandlingSource(j) })
	}
	for _, q := range g.catalogue.Queues {
		sources = append(sources, func() source { return g.queueSource(q) })
	}
	return sources
}

// jobHandlingSource returns the file with the code that enqueues and handles a job, such as
// payment_capture_v1_job.gen.go.
func (g *generator) jobHandlingSource(j *catalogue.Job) source {
	all := []jen.Code{g.jobType(j), jobSpec(j), g.enqueueJob(j)}
	if len(j.Result) > 0 {
		all = append(all, findJob(j))
	}
	all = append(all, g.jobTx(j)...)
	all = append(all, g.deathTx(j)...)
	if !j.Transaction {
		all = append(all, jobHandle(j), g.completeJob(j), g.checkpointJob(j))
	}
	all = append(all, g.erasableJob(j)...)
	name := j.FileName[:len(j.FileName)-len(".gen.go")] + "_job.gen.go"
	return source{name: name, declarations: all}
}

// jobType makes:
//
//	var jobPaymentCaptureV1 = declareJob(jobs.Type{Name: "payment.capture", …})
func (g *generator) jobType(j *catalogue.Job) jen.Code {
	fields := []jen.Code{
		pair("Name", jen.Lit(j.Name)), pair("Version", jen.Lit(j.Version)),
		pair("Queue", jen.Lit(j.Queue.Name)), pair("Args", jen.Id(j.GoName).Values()),
	}
	add := func(isSet bool, name string, value jen.Code) {
		if isSet {
			fields = append(fields, pair(name, value))
		}
	}
	addSpan := func(name string, d time.Duration) { add(d > 0, name, span(d)) }
	add(j.Priority == "high" || j.Priority == "low", "Priority", jen.Lit(j.Priority))
	add(j.Isolation != "", "Isolation", jen.Lit(j.Isolation))
	addSpan("Timeout", j.Timeout)
	addSpan("Retention", j.Retention)
	add(j.Retry != catalogue.Retry{}, "Retry", retry(j.Retry))
	add(len(j.Key) > 0, "Keyed", jen.True())
	add(len(j.Key) > 0, "KeyField", jen.Lit(keyField(j.Key)))
	add(j.OnFailure == "park", "Parks", jen.True())
	if u := j.Unique; u != nil {
		add(u.Period == 0, "Unique", jen.Lit(u.While))
		add(u.Period > 0, "Unique", jen.Lit("period"))
		addSpan("UniquePeriod", u.Period)
		add(j.SetsState(), "SetsState", jen.True())
	}
	if s := j.Schedule; s != nil {
		add(true, "Cron", jen.Lit(s.Cron))
		add(s.Zone != "", "Zone", jen.Lit(s.Zone))
		add(s.Missed == "skip", "SkipMissed", jen.True())
		add(s.Missed == "all", "RunMissed", jen.True())
	}
	add(len(j.Args) > 0, "PublicArgs", publicPaths(j.Args))
	add(len(j.Result) > 0, "PublicResult", publicPaths(j.Result))
	if result := g.personalBody(j.TypeName(), "result"); result != nil {
		add(true, "Result", jen.Id(result.GoName).Values())
	}
	add(j.Subject != nil, "HasSubject", jen.True())
	add(true, "Emits", emitsList(j.Emits, j.Enqueues))
	add(len(g.catalogue.Propagate) > 0, "Propagate", texts(g.catalogue.Propagate))
	add(g.catalogue.Scope != "" && (j.Unique != nil || len(j.Key) > 0), "Scope", g.scope())
	add(j.SharedKey, "SharedKey", jen.True())
	if h := j.OnDead; h != nil {
		add(true, "OnDead", jen.True())
		add(true, "DeadEmits", emitsList(h.Emits, h.Enqueues))
	}
	add(len(g.catalogue.Endpoints) > 0, "Answers", texts(g.answers(j)))
	return jen.Var().Id("job" + j.GoName).Op("=").
		Id("declareJob").Call(jobs("Type").Add(valueLines(fields...)))
}

// answers returns the error codes of the endpoints that any version of a job finishes.
func (g *generator) answers(j *catalogue.Job) (codes []string) {
	for _, e := range g.catalogue.Endpoints {
		if e.Finish != nil && e.Finish.Job.Name == j.Name {
			for _, declared := range e.Errors {
				codes = append(codes, declared.Name)
			}
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

func publicPaths(fields []*catalogue.Field) jen.Code {
	budget := maxExpanded
	return texts(publicMembers(fields, "", nil, &budget))
}

// jobSpec makes:
//
//	func (a PaymentCaptureV1) OutboxJob() jobs.Spec {
//		return jobs.Spec{Type: jobPaymentCaptureV1, Key: a.AccountID.String(), Unique: …}
//	}
func jobSpec(j *catalogue.Job) jen.Code {
	text := func(path []*catalogue.Field) jen.Code {
		return argumentText(path[len(path)-1].Type, selector("a", goNames(path)...))
	}
	fields := []jen.Code{pair("Type", jen.Id("job"+j.GoName))}
	if len(j.Key) > 0 {
		fields = append(fields, pair("Key", text(j.Key)))
	}
	if j.Unique != nil && len(j.Unique.By) > 0 {
		var values []jen.Code
		for _, path := range j.Unique.By {
			values = append(values, text(path))
		}
		fields = append(fields, pair("Unique", jen.Index().String().Values(values...)))
	}
	return comment("OutboxJob implements jobs.Args.").Line().
		Func().Params(jen.Id("a").Id(j.GoName)).Id("OutboxJob").Params().Add(jobs("Spec")).
		Block(jen.Return(jobs("Spec").Add(valueLines(fields...))))
}

// argumentText makes the text of a key or unique field. Unique values are stored, so an enum's text
// is its JSON value, which does not change when a constant is renamed.
func argumentText(r catalogue.Ref, value *jen.Statement) jen.Code {
	switch {
	case r.Base() == catalogue.Bool:
		return jen.Qual("strconv", "FormatBool").Call(jen.Bool().Call(value))
	case r.Named == nil || r.Named.Enum == nil:
		return keyText(r, value)
	case r.Named.Enum.Integer:
		return formatInt64(jen.Int64().Call(value))
	}
	return jen.String().Call(value)
}

// enqueueJob makes:
//
//	func (s *Store) EnqueuePaymentCaptureV1(
//		ctx context.Context, tx pgx.Tx, a PaymentCaptureV1, opts ...jobs.Option,
//	) (jobs.Ref, error) {
//		return jobs.Enqueue(ctx, s, tx, a, opts...)
//	}
func (g *generator) enqueueJob(j *catalogue.Job) jen.Code {
	return enqueueJobSignature(storeReceiver(), j, ctxParam(), g.txParam()).
		Block(jen.Return(jobs("Enqueue").
			Call(jen.Id("ctx"), jen.Id("s"), jen.Id("tx"), jen.Id("a"), jen.Id("opts").Op("..."))))
}

// enqueueJobMethod makes the same method for a handler's transaction:
//
//	func (tx InventoryTx) EnqueuePaymentCaptureV1(…) (jobs.Ref, error) {
//		return enqueueJob(ctx, tx.Tx, a, opts...)
//	}
func enqueueJobMethod(txType string, j *catalogue.Job) jen.Code {
	return enqueueJobSignature(jen.Params(jen.Id("tx").Id(txType)), j, ctxParam()).
		Block(jen.Return(jen.Id("enqueueJob").
			Call(jen.Id("ctx"), selector("tx", "Tx"), jen.Id("a"), jen.Id("opts").Op("..."))))
}

func enqueueJobSignature(receiver jen.Code, j *catalogue.Job, first ...jen.Code) *jen.Statement {
	name := "Enqueue" + j.GoName
	params := append(first, jen.Id("a").Id(j.GoName), jen.Id("opts").Op("...").Add(jobs("Option")))
	return deprecatedComment(j.Deprecated, name+" adds a job that runs if tx commits. An "+
		"*outbox.EventError reports invalid arguments and leaves tx usable. After any other "+
		"error, roll tx back.").Line().
		Func().Add(receiver).Id(name).Add(longParams(params...), results(jobs("Ref"), jen.Error()))
}

// findJob makes:
//
//	func (s *Store) FindPaymentCaptureV1(…) (jobs.Status, PaymentCaptureResult, error) {
//		return jobs.FindResult[PaymentCaptureResult](ctx, s, jobPaymentCaptureV1, id)
//	}
func findJob(j *catalogue.Job) jen.Code {
	name, result := "Find"+j.GoName, jen.Id(j.Stem+"Result")
	return comment(name + " returns a job and its result, if it has one yet. It returns " +
		"jobs.ErrNotFound once the job's retention has passed.").Line().
		Func().Add(storeReceiver()).Id(name).
		Add(longParams(ctxParam(), jen.Id("id").Add(outbox("ID")))).
		Add(results(jobs("Status"), result, jen.Error())).
		Block(jen.Return(jobs("FindResult").Types(result).
			Call(jen.Id("ctx"), jen.Id("s"), jen.Id("job"+j.GoName), jen.Id("id"))))
}
