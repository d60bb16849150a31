package doorbell

import (
	"reflect"
	"sync"
	"sync/atomic"
)

var (
	// watched maps a driver's transaction to its *Writes. It is global because handlers enqueue
	// with only their transaction, which does not identify a store.
	watched sync.Map
	// unattributed counts handlers' enqueues in transactions that were not watched, such as nested
	// ones. Each makes all running handlers ring, since any of them may have made it.
	unattributed atomic.Uint64
)

// Writes holds a transaction's wake-ups back until it has ended.
type Writes struct {
	bell *Bell

	mu           sync.Mutex
	begun        bool
	unattributed uint64 // at the first Watch
	txs          []any
	held         map[*Bell]*Wakeup
}

// Hold returns the Writes for a transaction of b's store. The caller must call End.
func (b *Bell) Hold() *Writes { return &Writes{bell: b} }

// Watch collects the enqueues in tx. It is called again if the transaction is retried.
func (w *Writes) Watch(tx any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.begun {
		w.begun, w.unattributed = true, unattributed.Load()
	}
	if isPointer(tx) {
		watched.Store(tx, w)
		w.txs = append(w.txs, tx)
	}
}

func isPointer(tx any) bool { return reflect.ValueOf(tx).Kind() == reflect.Pointer }

// End rings for the collected writes. It does so after a failure too, since a commit whose answer
// was lost may have succeeded. If the writes are unknown, it rings for anything after a commit.
func (w *Writes) End(committed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, tx := range w.txs {
		watched.CompareAndDelete(tx, w)
	}
	if committed && w.begun && (!w.bell.precise || unattributed.Load() != w.unattributed) {
		w.bell.Ring(Wakeup{Any: true})
	}
	for bell, held := range w.held {
		bell.Ring(*held)
	}
	w.begun, w.txs, w.held = false, nil, nil
}

func (w *Writes) add(bell *Bell, written Wakeup) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held == nil {
		w.held = map[*Bell]*Wakeup{}
	}
	held := w.held[bell]
	if held == nil {
		held = new(Wakeup)
		w.held[bell] = held
	}
	for _, e := range written.Expected {
		held.Shards = union(held.Shards, e.Shard)
	}
	held.Queues = union(held.Queues, written.Queues...)
}

// Wrote reports the expected events and the queues of an enqueue in tx, which may be nil. If tx is
// watched, they are held until it ends. Otherwise they are announced at once.
//
// A handler's enqueue passes the bell of an empty store, which is not precise.
func (b *Bell) Wrote(tx any, written Wakeup) {
	var w *Writes
	if isPointer(tx) {
		found, _ := watched.Load(tx)
		w, _ = found.(*Writes)
	}
	switch {
	case b.precise && w != nil:
		w.add(b, written)
		if b != w.bell && b.pool != nil && b.pool == w.bell.pool {
			// The relay and the runners may use either store.
			w.add(w.bell, written)
		}
	case b.precise:
		b.Ring(written)
	case w != nil:
		w.add(w.bell, written)
		b.Ring(Wakeup{Any: true})
	default:
		unattributed.Add(1)
		b.Ring(Wakeup{Any: true})
	}
}
