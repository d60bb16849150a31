// Package adapter holds the logic that generated stores share, so that generated code only converts
// values and calls queries. Applications do not need it.
package adapter

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/outboxgen/outboxgen/internal/runtime/store/storage"
)

// Map converts each element of from. The result is never nil, which drivers would send as NULL.
func Map[From, To any](from []From, convert func(From) To) []To {
	to := make([]To, len(from))
	for i := range from {
		to[i] = convert(from[i])
	}
	return to
}

// MaxPayload returns the size of the largest payload that a list includes, given whether it is to
// include any, and a limit that is 0 for none.
func MaxPayload(isWanted bool, limit int) int64 {
	switch {
	case !isWanted:
		return 0
	case limit <= 0:
		return math.MaxInt64
	}
	return int64(limit)
}

// EncodeHeaders returns headers as a JSON object, or nil if there are none.
func EncodeHeaders(headers map[string]string) []byte {
	if len(headers) == 0 {
		return nil
	}
	column, _ := json.Marshal(headers) // cannot fail on strings
	return column
}

// DecodeHeaders reverses EncodeHeaders. Its error does not quote the column.
func DecodeHeaders(column []byte) (map[string]string, error) {
	if column == nil {
		return nil, nil
	}
	if value, ok := loneTraceparent(column); ok {
		return map[string]string{"traceparent": value}, nil
	}
	var headers map[string]string
	if json.Unmarshal(column, &headers) != nil {
		return nil, errors.New("its headers are not a JSON object of strings")
	}
	return headers, nil
}

// Decode sets an item's headers and policy from their columns, or marks the item as unreadable.
func Decode(i *storage.Item, headers []byte, policy string) {
	i.Headers, i.Unreadable = DecodeHeaders(headers)
	if policy != "" && i.Unreadable == nil {
		i.Policy, i.Unreadable = storage.ParsePolicy(policy)
	}
}

// Selection returns the ids and seqs of the positions. Without positions it returns ids and no
// seqs, which selects every version of those events.
func Selection(ids []storage.ID, at []storage.Position) ([]storage.ID, []int64) {
	if len(at) == 0 {
		return ids, nil
	}
	return Map(at, func(p storage.Position) storage.ID { return p.Event }),
		Map(at, func(p storage.Position) int64 { return p.Seq })
}

// CheckOwner returns an error that wraps storage.ErrUnusable unless service owns the tables.
func CheckOwner(owner, service string) error {
	if owner == service {
		return nil
	}
	return fmt.Errorf("%w: the tables belong to the service %q, not %q: give each service its "+
		"own database, database.schema or database.prefix; if the service was renamed, UPDATE "+
		"outbox_meta SET service", storage.ErrOtherService, owner, service)
}
