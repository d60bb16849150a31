package sqlstore

import (
	"cmp"
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

// RenameStore replaces the store's name, and makes it enter derived ids, for the store commands.
func (s *Store) RenameStore(ctx context.Context, name string) error {
	return s.engine.Write(ctx, func(db Queries) error {
		return db.RenameStore(ctx, namePrefix+name)
	})
}

// Peek implements eventstore.NamedStore.
func (s *Store) Peek(ctx context.Context, p eventstore.PeekParams) (eventstore.PeekResult, error) {
	r, err := s.engine.ForPeek(p).Peek(ctx, p.Ahead.Microseconds())
	return eventstore.PeekResult{
		Name: strings.TrimPrefix(r.Name, namePrefix), Events: r.Events, Relayed: r.Relayed,
		Jobs: r.Jobs, Inbox: r.Messages, Paused: r.Paused,
		Polls: r.Polls, Channel: s.engine.Channel(),
	}, s.failed("outbox: look for work", err)
}

// A store's identity is two rows of outbox_schema, which earlier releases ignore. One statement
// inserts both, so the key of the first keeps a store from getting two names.
const (
	identityRow = "store"  // its version is keepsIDs or scopesIDs
	namePrefix  = "store:" // followed by the name

	keepsIDs, scopesIDs = 1, 2
)

// Identify implements eventstore.NamedStore.
func (s *Store) Identify(
	ctx context.Context, p eventstore.IdentifyParams,
) (eventstore.Identity, error) {
	identity, err := s.readIdentity(ctx)
	if err == nil && identity.Name == "" && p.Name != "" {
		identity, err = s.nameStore(ctx, p.Name)
	}
	return identity, s.failed("outbox: identify the store", err)
}

func (s *Store) nameStore(ctx context.Context, name string) (eventstore.Identity, error) {
	c, err := s.db.CountRelaysAndShards(ctx)
	if err != nil {
		return eventstore.Identity{}, err
	}
	q := query.NameStoreParams{Version: scopesIDs, Feature: namePrefix + name}
	if c.Shards > 0 { // a relay has added them, so consumers may already hold the store's ids
		q.Version = keepsIDs
	}

	failed := s.engine.Write(ctx, func(db Queries) error { return db.NameStore(ctx, q) })
	found, err := s.readIdentity(ctx)
	if found.Name != "" { // possibly from another process
		return found, nil
	}
	return found, cmp.Or(failed, err)
}

func (s *Store) readIdentity(ctx context.Context) (i eventstore.Identity, _ error) {
	rows, err := schemaVersions(ctx, s.db)
	for _, r := range rows {
		if r.Feature == identityRow {
			i.Scoped = r.Version == scopesIDs
		} else if strings.HasPrefix(r.Feature, namePrefix) {
			i.Name = strings.TrimPrefix(r.Feature, namePrefix)
		}
	}
	return i, err
}
