package outboxpostgres

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/outboxgen/outboxgen/internal/runtime/connbudget"
)

// newPool returns a pool whose connections count towards a budget.
func newPool(c *pgxpool.Config, member *connbudget.Member) (*pgxpool.Pool, error) {
	a, before, tracer := admission{member}, c.BeforeConnect, c.ConnConfig.Tracer
	c.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
		if err := a.admit(ctx); err != nil {
			return err
		}
		return before(ctx, c)
	}
	// The pool takes its own tracers from the setting now. Connections read it later.
	defer func() { c.ConnConfig.Tracer = tracer }()
	if c.ConnConfig.Tracer = a; tracer != nil {
		c.ConnConfig.Tracer = multitracer.New(tracer, a)
	}
	return pgxpool.NewWithConfig(context.Background(), c)
}

// admission is a pgxpool.AcquireTracer, the only hook that precedes the choice of a connection and
// gets the caller's context. Unlike the others, it does not turn off batching.
type admission struct{ member *connbudget.Member }

type callerKey struct{}

func (a admission) TraceAcquireStart(
	ctx context.Context, pool *pgxpool.Pool, _ pgxpool.TraceAcquireStartData,
) context.Context {
	if a.member.MustYield(ctx) {
		pgxPool{pool}.CloseIdle(math.MaxInt)
	}
	return context.WithValue(ctx, callerKey{}, ctx)
}

// admit waits for the budget only while the caller does. The pool would keep connecting without
// it, and abandoned attempts would fill the pool and keep out the renewal of leases.
func (a admission) admit(ctx context.Context) error {
	caller, ok := ctx.Value(callerKey{}).(context.Context)
	if !ok {
		return a.member.Admit(ctx)
	}
	caller, cancel := context.WithCancel(caller)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)() // the pool is closing
	return a.member.Admit(caller)
}

func (admission) TraceAcquireEnd(context.Context, *pgxpool.Pool, pgxpool.TraceAcquireEndData) {}

func (admission) TraceQueryStart(
	ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData,
) context.Context {
	return ctx
}

func (admission) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
