package idempotency

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
)

// memoryKeys keeps the keys of a store that has no database; see outboxtest.WithoutDatabase. It
// needs no lock on a key, because duplicates within a process never reach ClaimKey together.
type memoryKeys[Tx any] struct {
	Store[Tx]
	recorder *enclosing.Recorder
}

func (memoryKeys[Tx]) SweepKeys(context.Context, int) (int, error) { return 0, nil }

func (m memoryKeys[Tx]) ReadKey(_ context.Context, id []byte) (keystore.Record, error) {
	found, isLive := m.recorder.Keys.Load(string(id))
	r, _ := found.(keystore.Record)
	r.Live = isLive
	return r, nil
}

func (m memoryKeys[Tx]) ClaimKey(ctx context.Context, p keystore.ClaimParams[Tx]) error {
	stored, _ := m.ReadKey(ctx, p.ID)
	rollBack := m.recorder.Savepoint()
	return m.recorder.RecordTransaction(func(tx Tx) error {
		return p.Run(keystore.Claim[Tx]{
			Record: stored, Tx: tx, Locked: true,
			Undo: func() error {
				rollBack()
				return nil
			},
			Insert: func(r keystore.Record) (bool, error) {
				m.recorder.Keys.Store(string(p.ID), r)
				return true, nil
			},
		})
	})
}
