package enclosing

import (
	"context"
	"fmt"
)

// Call is a call that has joined a transaction.
type Call struct {
	*Tx                       // for the call's savepoint; it is closed at first
	Ctx       context.Context // has that Tx
	Limit     context.Context // for Finish; unlike a *gin.Context, it has the handler's deadline
	Raw       any             // the driver's transaction
	Savepoint string          // a name that differs from those of the outer calls
}

// Join waits until no other call uses the enclosing transaction of store. It returns nil if ctx has
// no such transaction, or if the transaction has committed. Otherwise the caller must call Leave.
func Join(ctx context.Context, store any) (*Call, error) {
	holder := Holder(ctx, scopeKey{store})
	s, ok := holder.Value(scopeKey{store}).(*scope)
	if !ok {
		return nil, nil
	}
	for t := s.tx; t != nil; {
		switch e := t.enter(); {
		case e.err != nil:
			return nil, e.err
		case e.raw != nil:
			inner := &Tx{outer: t, depth: t.depth + 1}
			name := fmt.Sprint("outboxgen_nested_", inner.depth)
			return &Call{inner, inner.Context(ctx, s.handler), holder, e.raw, name}, nil
		case e.wait == nil:
			t = t.outer
		case e.isLate && ctx.Err() != nil:
			return nil, errGaveUp(ctx)
		case e.isLate: // the holder ends with the handler, whereas a copied *gin.Context does not
			await(ctx, e.wait)
		case holder.Err() != nil:
			return nil, fmt.Errorf("outbox: wait for Atomically, Complete or Checkpoint (a nested "+
				"call or goroutine needs the context that Atomically passes on): %w", holder.Err())
		default:
			await(holder, e.wait)
		}
	}
	return nil, nil
}

func await(ctx context.Context, done <-chan struct{}) {
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// entry is the result of Tx.enter. The zero value means that the Tx no longer encloses the call.
type entry struct {
	raw    any             // the driver's transaction, if the call has joined
	wait   <-chan struct{} // closed when the call should try again
	isLate bool            // the call waits for Settle
	err    error
}

// enter lets a call join t, if t is open and free.
func (t *Tx) enter() entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.committed, t.raw == nil && t.Intermittent:
		return entry{}
	case t.settled:
		return entry{err: errEnded}
	case t.raw == nil:
		return entry{wait: t.nextChange(), isLate: true}
	case t.lent != nil && !insideLend():
		return entry{wait: t.lent}
	case t.failure != nil:
		return entry{err: t.failure}
	case t.inUse != nil:
		return entry{wait: t.nextChange()}
	}
	t.inUse, t.joined = t.raw, true
	return entry{raw: t.raw}
}

// Leave lets the next call join.
func (c *Call) Leave() {
	c.outer.mu.Lock()
	defer c.outer.mu.Unlock()
	c.outer.inUse = nil
	c.outer.notify()
}
