package idempotency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
	"github.com/outboxgen/outboxgen/runtime/payload"
)

// finisher starts the jobs that finish an endpoint's requests.
type finisher struct {
	*settings
	store     *parts.Store
	retention time.Duration // of the job
}

// newFinisher takes a pointer to the zero value of the job's arguments.
func newFinisher(store storage.Store, e *Endpoint, opts []Option, args any) finisher {
	s := configure(e, opts)
	s.OptionalKey = false // a client needs its key to fetch the result

	// The margin keeps the result for longer than the key.
	retention := s.TTL + s.Timeout + databaseTimeout
	if args, ok := args.(jobs.Args); ok {
		retention = max(retention, args.OutboxJob().Type.Retention)
	}
	return finisher{s, parts.Of(store), retention}
}

// do implements Finish.
func (f finisher) do(
	ctx context.Context, r Request, handle func(context.Context, any) (jobs.Args, error),
) (Result, error) {
	if f.store.Jobs == nil {
		return Result{}, errors.New("idempotency: Finish needs a store with jobs")
	}

	s := f.forRequest()
	return do(ctx, f.store, s, r, func(ctx context.Context, tx any) (answer, error) {
		args, err := handle(ctx, tx)
		if err != nil {
			return answer{}, err
		}
		return f.start(ctx, tx, args, s.hold.job)
	})
}

// handler implements FinishHandler.
func (f finisher) handler(
	scope func(*http.Request) string, newRequest func() any,
	handle func(ctx context.Context, tx, in any) (jobs.Args, error),
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := f.forRequest()
		start := func(ctx context.Context, tx, in any) (answer, error) {
			args, err := handle(ctx, tx, in)
			if err != nil {
				return answer{}, err
			}
			return f.start(ctx, tx, args, s.hold.job)
		}
		decoding(f.store, s, scope, newRequest, start).ServeHTTP(w, r)
	})
}

// forRequest returns settings that link one request's key to a new job id.
func (f finisher) forRequest() *settings {
	s := *f.settings
	s.hold = &hold{job: uuid.Must(uuid.NewV7()), ttl: s.TTL, surplus: f.retention - s.TTL}
	return &s
}

func (f finisher) start(ctx context.Context, tx any, args jobs.Args, id uuid.UUID) (answer, error) {
	ref, err := jobs.Enqueue(ctx, f.store, tx, args,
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
func (c *call) awaitJob(ctx context.Context, a answer) (answer, error) {
	if _, ok := c.store.Keys.(memoryKeys); ok { // the job never runs
		return a, ErrInFlight
	}
	store := c.store
	id, err := uuid.Parse(a.job)
	if store.Jobs == nil || err != nil {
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
