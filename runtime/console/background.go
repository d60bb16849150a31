package console

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pageBudget   = 50 * time.Millisecond // how long a page waits for its queries
	pollBudget   = time.Second           // the same, once the page is on the screen
	abandonAfter = 10 * time.Second      // a query ends this long after its last poll
	maxRunning   = 2                     // leaves connections in the pool for the service
	maxQueries   = 64                    // running, queued or awaiting collection
)

var errBusy = problem{http.StatusServiceUnavailable, "The console is unavailable",
	"It is shutting down, or too many searches are running. Try again in a few seconds."}

// background runs work that outlives a request.
type background struct {
	ctx     context.Context
	stop    context.CancelFunc
	mu      sync.Mutex
	running sync.WaitGroup
}

// start runs f in a goroutine, unless the console is closed.
func (b *background) start(f func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return errBusy
	}
	b.running.Go(f)
	return nil
}

func (b *background) close() {
	b.mu.Lock()
	b.stop()
	b.mu.Unlock()
	b.running.Wait()
}

// queries holds the database reads for which pages are polling.
type queries struct {
	slots chan struct{}
	byKey sync.Map // from queryKey to *query
	count atomic.Int32
}

// queryKey contains everything on which a result depends, so users never share results.
type queryKey struct {
	address, part, ticket string
	access                Access
	revealed              bool
}

type query struct {
	done   chan struct{}
	result any
	err    error
	expiry *time.Timer
	forget func()
}

func (r *request) setDeadline() {
	r.ticket, r.deadline = r.form.Get("wait"), time.Now().Add(pollBudget)
	r.form.Del("wait")
	if r.ticket == "" {
		r.ticket, r.deadline = rand.Text(), time.Now().Add(pageBudget)
	}
}

// await returns the result of read. If that misses the page's deadline, read continues in the
// background, await returns nil and the page polls. A poll that reaches another replica starts the
// same read there.
func (r *request) await[T any](part string, read func(context.Context) (*T, error)) (*T, error) {
	key := queryKey{r.Here(), part, r.ticket, r.Access, r.isUnmasked()}
	q, started, err := r.query(key, func(ctx context.Context) (any, error) { return read(ctx) })
	if err != nil {
		return nil, err
	}
	select {
	case <-q.done:
		if started { // a slow result stays, as the page may still poll for another part
			q.forget()
		}
		if q.err != nil {
			return nil, q.err
		}
		r.shown.hasResult = true
		return q.result.(*T), nil
	case <-time.After(time.Until(r.deadline)):
		r.wait()
		return nil, nil
	}
}

// wait makes the page show a placeholder and poll.
func (r *request) wait() { r.Waiting, r.Poll = true, r.Here("wait", r.ticket) }

// query returns the query with the given key, starting it if there is none.
func (h *Handler) query(
	key queryKey, read func(context.Context) (any, error),
) (q *query, started bool, err error) {
	if found, ok := h.queries.byKey.Load(key); ok {
		q = found.(*query)
		q.expiry.Reset(abandonAfter)
		return q, false, nil
	}
	ctx, cancel := context.WithCancel(h.ctx)
	q = &query{done: make(chan struct{})}
	q.forget = sync.OnceFunc(func() {
		h.queries.byKey.Delete(key)
		h.queries.count.Add(-1)
		cancel()
	})
	if h.queries.count.Add(1) > maxQueries {
		q.forget()
		return q, false, errBusy
	}
	q.expiry = time.AfterFunc(abandonAfter, q.forget)
	h.queries.byKey.Store(key, q)
	return q, true, h.start(func() { q.run(ctx, h.queries.slots, read) })
}

func (q *query) run(
	ctx context.Context, slots chan struct{}, read func(context.Context) (any, error),
) {
	defer close(q.done)
	defer func() { // as net/http does, so that a page cannot crash the service
		if p := recover(); p != nil {
			q.err = fmt.Errorf("panic: %v", p)
		}
	}()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		q.result, q.err = read(ctx)
	case <-ctx.Done():
		q.err = errBusy
	}
}
