package simulator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/integration/simulate"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/idempotency"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// request is one HTTP request. The step's kind names the endpoint. The variation "caller" sends the
// same key in another scope, and "content" sends another body.
type request struct {
	step
	n      int64 // the handler's answer carries it, unless a job gives the answer
	sent   time.Time
	ran    time.Time // when the handler last started
	job    *job
	jobID  storage.ID // which the endpoint has chosen
	stored bool       // the key has been committed with this request's answer
}

func (r *request) String() string {
	return fmt.Sprintf("request %d (%s %s %s)", r.n, r.Kind, r.Key, r.With)
}

func (r *request) scope() string   { return fmt.Sprint(r.With == "caller") }
func (r *request) content() string { return fmt.Sprint(r.With == "content") }

func (r *request) sharesKey(other *request) bool {
	return r.Kind == other.Kind && r.Key == other.Key && r.scope() == other.scope()
}

// handlerFault returns the fault of the endpoint's handler. With finish, the job has the fault.
func (r *request) handlerFault() string {
	if r.Kind == "finish" {
		return ""
	}
	return r.Fault
}

// fails reports whether the handler's writes must be undone.
func (r *request) fails() bool {
	return slices.Contains([]string{"fail", "permanent", "decline", "panic", "hang"},
		r.handlerFault())
}

// declined returns a declared error that is stored, and errBusy is one that is not.
func declined(n int64) *idempotency.Error {
	return &idempotency.Error{Code: "declined", Status: 402, Store: true, Detail: fmt.Sprint(n)}
}

var errBusy = &idempotency.Error{Code: "busy", Status: 429}

// requestKey is the context key under which a handler finds its request.
type requestKey struct{}

func requestOf(ctx context.Context) *request { return ctx.Value(requestKey{}).(*request) }

func endpointsOf[Tx any](w *jobWorld, a *app, s txStore[Tx]) map[string]http.Handler {
	declare := func(name string) *idempotency.Endpoint {
		return &idempotency.Endpoint{
			Name: name, TextKey: true, TTL: w.TTL, Timeout: txTimeout,
			Errors: []*idempotency.Error{declined(0), errBusy},
		}
	}
	scope := func(r *http.Request) string { return requestOf(r.Context()).scope() }
	handle := func(ctx context.Context, tx Tx, _ task) (task, error) {
		return w.serve(ctx, a, tx, idempotency.ResponseHeader(ctx))
	}
	accept := func(ctx context.Context, tx Tx, in task) (task, error) {
		if _, err := handle(ctx, tx, in); err != nil {
			return task{}, err
		}
		r := requestOf(ctx)
		j, _ := w.newJob(r.step, nil)
		w.locked(func() { r.job, j.header = j, "" }) // a request's job takes no options
		return j.task, nil
	}
	observed := *parts.Of(s)
	observed.Keys = finishingKeys{observed.Keys, w}
	observed.Jobs = finishingJobs{observed.Jobs}
	log := idempotency.WithLogger(w.log)
	wrapped, finished := declare("middleware"), declare("finish")
	finished.FinishWait = w.scaled(300 * time.Millisecond)
	existing := http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		tx := idempotency.TxFrom[Tx](r.Context(), wrapped)
		answer, err := w.serve(r.Context(), a, tx, out.Header())
		if failure := (&idempotency.Error{Status: 500}); err != nil {
			errors.As(err, &failure)
			out.WriteHeader(failure.Status)
		}
		_ = json.NewEncoder(out).Encode(answer)
	})
	return map[string]http.Handler{
		"direct":     idempotency.Handler(s, declare("direct"), scope, handle, log),
		"middleware": idempotency.Middleware(s, wrapped, scope, log)(existing),
		"finish":     idempotency.FinishHandler(&observed, finished, scope, accept, log),
	}
}

// serve is the handler of every endpoint.
func (w *jobWorld) serve(ctx context.Context, a *app, tx any, h http.Header) (task, error) {
	r := requestOf(ctx)
	h.Set("Location", fmt.Sprint("/", r.n))
	h.Set("Set-Cookie", "visit=1")
	w.locked(func() {
		r.ran = time.Now()
		w.checkMiddleware(tx, r, outbox.HeaderFromContext(ctx, tenantHeader))
		if fault := r.handlerFault(); fault == "slow" || fault == "hang" {
			w.congested = time.Now().Add(txTimeout + slack)
		}
	})
	err := w.write(ctx, a, tx, func() {
		if r.fails() || r.stored {
			w.fail("once", "%v kept the writes of a failed or repeated handler", r)
		}
		w.noteStored(r)
	})
	switch r.handlerFault() {
	case "fail":
		err = errBroken
	case "permanent":
		err = errBusy
	case "decline":
		err = cmp.Or[error](err, declined(r.n))
	case "panic":
		panic(errBroken)
	case "slow":
		err = cmp.Or(err, simulate.Sleep(ctx, w.scaled(txTimeout/2)))
	case "hang": // it claims success after its timeout
		<-ctx.Done()
	}
	return task{N: r.n}, err
}

// expiry returns the times between which the key of a stored request expires.
func (w *jobWorld) expiry(r *request) (from, to time.Time) {
	from, never := r.ran.Add(w.TTL-slack), time.Now().Add(time.Hour)
	switch j := r.job; {
	case j == nil:
	case j.discarded || j.dead() && w.DeadRetention > 0 && !j.answered:
		return from, never
	case j.done > 0 || j.answered:
		from = j.doneAfter.Add(w.TTL - slack)
	default:
		return never, never
	}
	if w.isShaky() {
		return from, never
	}
	return from, from.Add(txTimeout)
}

// noteStored checks that no other request held the key with which r was stored.
func (w *jobWorld) noteStored(r *request) {
	for _, other := range w.requests {
		if other == r || !other.stored || !other.sharesKey(r) {
			continue
		}
		first, second := other, r
		if r.ran.Before(other.ran) {
			first, second = r, other
		}
		if from, _ := w.expiry(first); second.ran.Before(from) {
			w.fail("once", "%v was applied while %v held the key", second, first)
		}
	}
	r.stored = true
}

// send sends N copies of a request at once, to different replicas.
func (w *jobWorld) send(s step) {
	var clients sync.WaitGroup
	defer clients.Wait()
	for range s.N {
		w.mu.Lock()
		r := &request{step: s, n: int64(len(w.requests)), sent: time.Now()}
		w.requests = append(w.requests, r)
		a := w.apps[int(r.n)%w.Replicas]
		w.mu.Unlock()
		clients.Go(func() {
			body := fmt.Sprintf(`{"kind":"","by":%q,"n":0}`, r.content())
			post := httptest.NewRequestWithContext(
				context.WithValue(w.ctx, requestKey{}, r), "POST", "/", strings.NewReader(body))
			post.Header.Set("Content-Type", "application/json")
			post.Header.Set(idempotency.KeyHeader, strings.Repeat(s.Key, 32))
			got := httptest.NewRecorder()
			a.endpoints[s.Kind].ServeHTTP(got, post)
			w.log.Debug("response", "request", r, "status", got.Code, "body", got.Body.String())
			w.locked(func() {
				w.observeJobs()
				cutOff := got.Code >= 500 && (w.isShaky() || a.replica.alive.Err() != nil)
				if !cutOff && !w.explains(r, got) {
					w.fail("answer", "%v got %d %s %v", r, got.Code, got.Body, got.Header())
				}
			})
		})
	}
}

// repeatRequests retries every request whose key may still be stored.
func (w *jobWorld) repeatRequests() {
	steps := map[step]bool{}
	w.locked(func() {
		for _, r := range w.requests {
			if _, to := w.expiry(r); r.stored && time.Now().Before(to) {
				steps[step{Kind: r.Kind, Key: r.Key, With: r.With, N: 1}] = true
			}
		}
	})
	for s := range steps {
		w.send(s)
	}
}

// explains reports whether the manual's table of responses allows an answer. The caller holds w.mu.
func (w *jobWorld) explains(r *request, got *httptest.ResponseRecorder) bool {
	switch fault := r.handlerFault(); {
	case r.ran.IsZero() && got.Code == 409 && (r.N > 1 || !w.simulated):
		return true // another copy is running
	case r.ran.IsZero():
	case fault == "fail", fault == "panic":
		return got.Code == 500
	case fault == "hang":
		return got.Code == 503
	case fault == "permanent":
		return got.Code == errBusy.Status
	case r.job != nil && r.job.duplicate:
		return got.Code == 409 && !r.stored
	}
	return slices.ContainsFunc(w.requests, func(first *request) bool {
		// A stored error leaves no write, so only an answer shows that it has committed.
		mayBeStored := first.stored || !first.ran.IsZero() && first.handlerFault() == "decline"
		_, expired := w.expiry(first)
		return first.sharesKey(r) && mayBeStored && r.sent.Before(expired) &&
			w.isAnswerOf(first, r, got)
	})
}

// isAnswerOf reports whether r got the right answer, given that the request first holds its key.
func (w *jobWorld) isAnswerOf(first, r *request, got *httptest.ResponseRecorder) bool {
	if first.content() != r.content() {
		return got.Code == 422
	}
	n, isDeclined := first.n, first.Fault == "decline"
	if j := first.job; j != nil {
		ended := j.done > 0 || j.answered
		switch {
		case ended && (got.Code == 200 || got.Code == 402):
		case ended && w.simulated && j.doneAfter.Before(r.sent):
			return false
		case got.Code == 409:
			return !w.simulated || !j.dead() || j.diedAt.After(r.sent.Add(-slack))
		default:
			return got.Code == 500 && j.dead()
		}
		n, isDeclined = j.N, j.declined
	}
	var body struct{ N, Detail json.Number }
	_ = json.Unmarshal(got.Body.Bytes(), &body) // any other body lacks the number
	if got.Code != map[bool]int{false: 200, true: 402}[isDeclined] ||
		string(body.N+body.Detail) != fmt.Sprint(n) ||
		!isDeclined && got.Header().Get("Location") != fmt.Sprint("/", first.n) ||
		first != r && got.Header().Get("Set-Cookie") != "" ||
		(got.Header().Get("Idempotency-Replayed") == "true") != (first != r) {
		return false
	}
	if !first.stored {
		w.noteStored(first)
	}
	return true
}
