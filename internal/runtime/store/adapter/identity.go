package adapter

import (
	"cmp"
	"context"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// A store's identity is two rows of outbox_schema, which earlier releases ignore. One statement
// inserts both, so the key of the first keeps a store from getting two names.
const (
	identityRow = "store"  // its version is keepsIDs or scopesIDs
	namePrefix  = "store:" // followed by the name

	keepsIDs, scopesIDs = 1, 2
)

// StoreName returns the name in a feature of outbox_schema that starts with "store:".
func StoreName(feature string) string { return strings.TrimPrefix(feature, namePrefix) }

// IdentityQueries has the statements of Identify.
type IdentityQueries struct {
	Versions    func(context.Context) ([]storage.SchemaVersion, error)
	CountShards func(context.Context) (int64, error)
	NameStore   func(ctx context.Context, version int32, feature string) error
}

// Identify implements storage.NamedStore.Identify.
func Identify(ctx context.Context, q IdentityQueries, name string) (storage.Identity, error) {
	found, err := readIdentity(ctx, q)
	if err != nil || found.Name != "" || name == "" {
		return found, err
	}
	shards, err := q.CountShards(ctx)
	if err != nil {
		return found, err
	}
	version := int32(scopesIDs)
	if shards > 0 { // a relay has added them, so consumers may already hold the store's ids
		version = keepsIDs
	}
	failed := q.NameStore(ctx, version, namePrefix+name)
	if found, err = readIdentity(ctx, q); found.Name != "" { // possibly from another process
		return found, nil
	}
	return found, cmp.Or(failed, err)
}

func readIdentity(ctx context.Context, q IdentityQueries) (i storage.Identity, _ error) {
	rows, err := q.Versions(ctx)
	for _, r := range rows {
		if r.Feature == identityRow {
			i.Scoped = r.Version == scopesIDs
		} else if strings.HasPrefix(r.Feature, namePrefix) {
			i.Name = StoreName(r.Feature)
		}
	}
	return i, err
}
