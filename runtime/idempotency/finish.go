package idempotency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/google/uuid"
	"github.com/outboxgen/outboxgen/internal/runtime/store/contract"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// FinishHandler is like [Handler] for an endpoint with "finish". handle returns the arguments of a
// job, which is enqueued in its transaction. The job's result is the response, and the key's
// ttl starts when the job is done. If the job is a duplicate, the request fails with
// [ErrDuplicateJob].
func FinishHandler[Tx, In, Args any](
	store Store[Tx], e *Endpoint, scope func(*http.Request) string,
	handle func(context.Context, Tx, In) (Args, error),
	enqueue func(context.Context, Tx, Args, ...jobs.Option) (jobs.Ref, error), opts ...Option,
) http.Handler {
	f := newFinisher(store, configure(e, opts), enqueue)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := f.forRequest()
		typed(store, s, scope, func(ctx context.Context, tx Tx, in In) (answer, error) {
			args, err := handle(ctx, tx, in)
			if err != nil {
				return answer{}, err
			}
			return f.start(ctx, tx, args, s.hold.job)
		}).ServeHTTP(w, r)
	})
}

// Finish is like [Do] for an endpoint with "finish", and treats the job as [FinishHandler] does.
// The result's body is JSON. If the job outlasts the endpoint's wait, Finish returns [ErrInFlight].
func Finish[Tx any, Args jobs.Args](
	ctx context.Context, store Store[Tx], e *Endpoint, r Request,
	handle func(context.Context, Tx) (Args, error), opts ...Option,
) (Result, error) {
	queue := contract.Of(store).Jobs
	if queue == nil {
		return Result{}, errors.New("idempotency: Finish needs a store with jobs")
	}
	f := newFinisher(store, configure(e, opts),
		func(ctx context.Context, tx Tx, args Args, opts ...jobs.Option) (jobs.Ref, error) {
			return jobs.Enqueue(ctx, queue, tx, args, opts...)
		})
	s := f.forRequest()
	return do(ctx, store, s, r, func(ctx context.Context, tx Tx) (answer, error) {
		args, err := handle(ctx, tx)
		if err != nil {
			return answer{}, err
		}
		return f.start(ctx, tx, args, s.hold.job)
	})
}

// finisher starts the jobs that finish an endpoint's requests.
type finisher[Tx, Args any] struct {
	*settings
	enqueue   func(context.Context, Tx, Args, ...jobs.Option) (jobs.Ref, error)
	retention time.Duration // of the job
}

func newFinisher[Tx, Args any](
	store Store[Tx], s *settings,
	enqueue func(context.Context, Tx, Args, ...jobs.Option) (jobs.Ref, error),
) finisher[Tx, Args] {
	s.OptionalKey = false // a client needs its key to fetch the result
	if contract.Of(store).HeldKeys == nil {
		s.log(context.Background(), slog.LevelWarn,
			"keys can expire before their jobs are done; pass the generated store")
	}
	// The margin keeps the result for longer than the key.
	retention := s.TTL + s.Timeout + databaseTimeout
	if args, ok := any(new(Args)).(jobs.Args); ok {
		retention = max(retention, args.OutboxJob().Type.Retention)
	}
	return finisher[Tx, Args]{s, enqueue, retention}
}

// forRequest returns settings that link one request's key to a new job id.
func (f finisher[Tx, Args]) forRequest() *settings {
	s := *f.settings
	s.hold = &hold{job: uuid.Must(uuid.NewV7()), ttl: s.TTL, surplus: f.retention - s.TTL}
	return &s
}

func (f finisher[Tx, Args]) start(
	ctx context.Context, tx Tx, args Args, id uuid.UUID,
) (answer, error) {
	ref, err := f.enqueue(ctx, tx, args,
		jobs.ForRequest(), jobs.WithID(id), jobs.Retain(f.retention))
	if err == nil && ref.Duplicate {
		err = ErrDuplicateJob
	}
	return answer{job: ref.ID.String()}, err
}

// needsFinish explains why a layer whose handler returns a response cannot serve the endpoint.
func (e *endpoint) needsFinish(layer string) string {
	return "idempotency: " + layer + " cannot start the job that finishes " + e.Name +
		"; use the generated handler or the store's Finish method"
}

// awaitJob completes an answer with the result of its job.
func (c *call[Tx]) awaitJob(ctx context.Context, a answer) (answer, error) {
	if _, ok := c.store.(memoryKeys[Tx]); ok { // the job never runs
		return a, ErrInFlight
	}
	store := contract.Of(c.store).Jobs
	id, err := uuid.Parse(a.job)
	if store == nil || err != nil {
		return a, unavailable(errors.New("a job finishes this request, and this release has none"))
	}
	ctx, cancel := context.WithTimeout(ctx, c.FinishWait+databaseTimeout)
	defer cancel()
	waiting, stop := context.WithTimeout(ctx, c.FinishWait)
	defer stop()

	job, err := jobs.Wait(waiting, store, id)
	if err != nil { // the wait may have been too short for a single read
		err = c.barrier().Read(ctx, func() (isFinished bool, err error) {
			job, err = jobs.Find(ctx, store, id)
			return !job.State.Unfinished(), err
		})
	}

	switch {
	case errors.Is(err, jobs.ErrNotFound):
		return a, fmt.Errorf("idempotency: job %s was discarded", id)
	case err != nil && errors.Is(ctx.Err(), context.Canceled): // the client stopped waiting
		return a, ErrInFlight
	case err != nil:
		return a, unavailable(err)
	case job.State == jobs.StateDead && job.Failure == nil:
		return a, fmt.Errorf("idempotency: job %s is dead; replay it to finish the request, "+
			"unless it was compensated; a death handler can answer with a declared error", id)
	case job.State.Unfinished():
		return a, ErrInFlight
	}
	return c.withResult(a, job)
}

func (e *endpoint) withResult(a answer, job jobs.Status) (_ answer, err error) {
	if len(job.Failure) > 0 {
		var failure Error
		if json.Unmarshal(job.Failure, &failure) != nil || failure.Status < 400 ||
			failure.Status > 599 {
			return a, fmt.Errorf("idempotency: job %s ended with an undeclared error", a.job)
		}
		failed := failure.answer()
		failed.replayed = a.replayed
		return failed, nil
	}
	if a.body = job.Result; len(a.body) == 0 {
		a.body = []byte("{}")
	}
	if e.NewResponse != nil {
		response := e.NewResponse()
		if err = payload.Unmarshal(a.body, response); err == nil {
			a.body, err = payload.Marshal(response)
		}
	}
	return a, err
}
