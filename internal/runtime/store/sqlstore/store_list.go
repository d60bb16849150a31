package sqlstore

import (
	"context"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
)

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
	q := query.SaveStoreListParams{Names: strings.Join(names, " "), Since: since}
	err := s.engine.Write(ctx, func(db Queries) error { return db.SaveStoreList(ctx, q) })
	return s.failed("outbox: save the list of stores", err)
}
