package golang

import (
	"github.com/dave/jennifer/jen"
	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// deathTx makes the transaction of a job's death handler, with a method for each event and job that
// the handler emits:
//
//	type PaymentCaptureDeadTx struct {
//		pgx.Tx
//		Job jobs.Info
//	}
func (g *generator) deathTx(j *catalogue.Job) []jen.Code {
	h, name := j.OnDead, j.Stem+"DeadTx"
	if h == nil {
		return nil
	}
	emitter := &catalogue.Consumer{GoName: j.Stem + "Dead", Emits: h.Emits, Enqueues: h.Enqueues}
	return append([]jen.Code{
		comment(name+" is the transaction in which "+j.TypeName()+" dies. Do not commit or roll "+
			"it back.").Line().Type().Id(name).Struct(g.txType(), jen.Id("Job").Add(jobs("Info"))),
	}, emitMethods(emitter, "Job")...)
}

func deathParam() jen.Code { return jen.Id("death").Add(jobs("Death")) }

// deathMethod makes:
//
//	OnDeadPaymentCaptureV1(
//		ctx context.Context, tx PaymentCaptureDeadTx, a PaymentCaptureV1, death jobs.Death,
//	) error
func deathMethod(j *catalogue.Job) jen.Code {
	name := "OnDead" + j.GoName
	return comment(name + " commits with the job's death. If death.Outcome is jobs.Unknown, the " +
		"job may have done its work.").Line().Id(name).
		Add(longParams(ctxParam(), jen.Id("tx").Id(j.Stem+"DeadTx"), jen.Id("a").Id(j.GoName),
			deathParam())).Error()
}

// deathRoute makes:
//
//	func(…) error { return w.OnDeadPaymentCaptureV1(…) }
func (g *generator) deathRoute(j *catalogue.Job) jen.Code {
	tx := jen.Id(j.Stem+"DeadTx").
		Values(pair("Tx", jen.Id("tx").Assert(g.txType())), pair("Job", jen.Id("job")))
	return jen.Func().Params(ctxParam(), jen.Id("tx").Any(), jen.Id("job").Add(jobs("Info")),
		jen.Id("a").Add(jobs("Args")), deathParam()).Error().Block(
		jen.Id("typed").Op(":=").Add(tx),
		jen.Return(selector("w", "OnDead"+j.GoName).Call(jen.Id("ctx"), jen.Id("typed"),
			jen.Id("a").Assert(jen.Id(j.GoName)), jen.Id("death"))),
	)
}
