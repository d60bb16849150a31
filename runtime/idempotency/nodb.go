package idempotency

import (
	"context"

	"github.com/outboxgen/outboxgen/internal/runtime/enclosing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/keystore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
)

// memoryKeys keeps the keys of a store that has no database; see outboxtest.WithoutDatabase. It
// needs no lock on a key, because duplicates within a process never reach ClaimKey together.
type memoryKeys struct {
	keystore.Store
	recorder *enclosing.Recorder
}

// withMemoryKeys returns a copy of store that keeps its keys in a recorder, and holds none for a
// job.
func withMemoryKeys(store *parts.Store, recorder *enclosing.Recorder) *parts.Store {
	replaced := *store
	replaced.Keys = memoryKeys{store.Keys, recorder}
	replaced.Jobs, replaced.RecentKeys = nil, nil
	return &replaced
}

func (memoryKeys) SweepKeys(context.Context, int) (int, error) { return 0, nil }

func (m memoryKeys) ReadKey(_ context.Context, id []byte) (keystore.Record, error) {
	found, isLive := m.recorder.Keys.Load(string(id))
	r, _ := found.(keystore.Record)
	r.Live = isLive
	return r, nil
}

func (m memoryKeys) ClaimKey(ctx context.Context, p keystore.ClaimParams) error {
	stored, _ := m.ReadKey(ctx, p.ID)
	rollBack := m.recorder.Savepoint()
	return m.recorder.RecordTransaction(func(tx any) error {
		return p.Run(keystore.Claim{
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
