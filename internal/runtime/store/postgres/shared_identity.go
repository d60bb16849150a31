package postgres

import (
	"context"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/adapter"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/outboxdb"
	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Identify implements storage.NamedStore.
func (s *Store) Identify(ctx context.Context, p storage.IdentifyParams) (storage.Identity, error) {
	identity, err := adapter.Identify(ctx, adapter.IdentityQueries{
		Versions: func(ctx context.Context) ([]storage.SchemaVersion, error) {
			return schemaVersions(ctx, s.db)
		},
		CountShards: func(ctx context.Context) (int64, error) {
			c, err := s.db.CountRelaysAndShards(ctx)
			return c.Shards, err
		},
		NameStore: func(ctx context.Context, version int32, feature string) error {
			q := outboxdb.NameStoreParams{Version: toInt(version), Feature: feature}
			return s.write(ctx, func(db *queries) error { return db.NameStore(ctx, q) })
		},
	}, p.Name)
	return identity, s.failed("outbox: identify the store", err)
}

// RenameStore replaces the store's name, and makes it enter derived ids, for the store commands.
func (s *Store) RenameStore(ctx context.Context, name string) error {
	return s.write(ctx, func(db *queries) error { return db.RenameStore(ctx, "store:"+name) })
}

// joined completes the result of Join.
func (s *Store) joined(
	ctx context.Context, warnings []string, err error,
) (storage.JoinResult, error) {
	r := storage.JoinResult{Warnings: warnings}
	if err == nil {
		r.Identity, err = s.Identify(ctx, storage.IdentifyParams{})
	}
	return r, s.failed("outbox: join", err)
}

// Peek implements storage.NamedStore.
func (s *Store) Peek(ctx context.Context, p storage.PeekParams) (storage.PeekResult, error) {
	r, err := s.queriesForPeek(p).Peek(ctx, p.Ahead.Microseconds())
	return storage.PeekResult{
		Name: adapter.StoreName(r.Name), Events: fromBool(r.Events), Relayed: fromBool(r.Relayed),
		Jobs: fromBool(r.Jobs), Inbox: fromBool(r.Messages), Paused: fromBool(r.Paused),
		Polls: r.Polls, Channel: s.channel(),
	}, s.failed("outbox: look for work", err)
}

// ReadStoreList returns the names that SaveStoreList has saved, or nil, and their age.
func (s *Store) ReadStoreList(
	ctx context.Context,
) (names []string, since int64, age time.Duration, _ error) {
	rows, err := s.db.ReadStoreList(ctx)
	for _, r := range rows { // at most one
		names, since, age = strings.Fields(r.Names), r.Since, fromMicros(r.AgeUs)
	}
	return names, since, age, s.failed("outbox: read the list of stores", err)
}

// SaveStoreList is for a service with several stores, which records their names in each of them.
func (s *Store) SaveStoreList(ctx context.Context, names []string, since int64) error {
	q := outboxdb.SaveStoreListParams{Names: strings.Join(names, " "), Since: since}
	err := s.write(ctx, func(db *queries) error { return db.SaveStoreList(ctx, q) })
	return s.failed("outbox: save the list of stores", err)
}
