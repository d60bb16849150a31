package outboxtest

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/meminbox"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// failing is a test whose failures are kept.
type failing struct {
	testing.TB
	mu   sync.Mutex
	text []string
}

// failureOf returns what a check says when it fails, or "".
func failureOf(t *testing.T, check func(t testing.TB)) string {
	t.Helper()
	f := &failing{TB: t}
	var running sync.WaitGroup
	running.Go(func() { check(f) })
	running.Wait()
	return strings.Join(f.text, "\n")
}

func (t *failing) Helper() {}

func (t *failing) Errorf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, fmt.Sprintf(format, args...))
}

func (t *failing) Fatalf(format string, args ...any) {
	t.Errorf(format, args...)
	runtime.Goexit()
}

func (t *failing) Fatal(args ...any) { t.Fatalf("%s", fmt.Sprint(args...)) }

// database is a MemStore with an inbox, and a table that handlers write to.
type database struct {
	*MemStore
	inbox meminbox.Store

	mu      sync.Mutex
	claimed map[outbox.ID]*MemTx // by whom; nil once it has committed
	written map[*MemTx][]string  // not committed
	table   []string
}

func (d *database) Parts() storage.Parts {
	p := *parts.Of(d.MemStore)
	p.Inbox = claims{&d.inbox, d}
	return &p
}

type claims struct {
	*meminbox.Store
	d *database
}

func newDatabase() *database {
	return &database{
		MemStore: NewMemStore(4), claimed: map[outbox.ID]*MemTx{}, written: map[*MemTx][]string{},
	}
}

// InTx implements inbox.Store.
func (d *database) InTx(
	_ context.Context, p inboxstore.InTxParams[*MemTx],
) (r inboxstore.InTxResult, err error) {
	tx := d.Begin()
	committed := false
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		for id, by := range d.claimed {
			if by == tx && committed {
				d.claimed[id] = nil
			} else if by == tx {
				delete(d.claimed, id)
			}
		}
		if committed {
			d.table = append(d.table, d.written[tx]...)
		}
	}()
	if err := p.Run(tx); err != nil {
		_ = tx.Rollback()
		return r, err
	}
	committed = true
	return r, tx.Commit()
}

func (c claims) Claim(
	_ context.Context, untyped any, p consumerstore.ClaimParams,
) (consumerstore.ClaimResult, error) {
	d, tx := c.d, untyped.(*MemTx)
	d.mu.Lock()
	defer d.mu.Unlock()
	by, found := d.claimed[p.Event]
	switch {
	case !found:
		d.claimed[p.Event] = tx
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimFresh}, nil
	case by == nil:
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimDuplicate}, nil
	default:
		return consumerstore.ClaimResult{Claim: consumerstore.ClaimInFlight}, nil
	}
}

// insert adds a row as part of tx, or at once if tx is nil.
func (d *database) insert(tx *MemTx, row string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if tx == nil {
		d.table = append(d.table, row)
	} else {
		d.written[tx] = append(d.written[tx], row)
	}
}

func (d *database) rows() any {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]string(nil), d.table...)
}
