// Package convert turns the runtime's values into a driver's, and back. Generated queries call
// XToY for a parameter and XFromY for a column, where X is the runtime's type and Y the driver's.
package convert

import (
	"math"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/query"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Map converts each element of from. The result is never nil, which drivers would send as NULL.
func Map[From, To any](from []From, convert func(From) To) []To {
	to := make([]To, len(from))
	for i := range from {
		to[i] = convert(from[i])
	}
	return to
}

// IntToInt32 limits n, so that a huge limit does not become a negative one.
func IntToInt32(n int) int32   { return int32(min(n, math.MaxInt32)) }
func IntFromInt32(n int32) int { return int(n) }
func IntToInt64(n int) int64   { return int64(n) }
func IntFromInt64(n int64) int { return int(n) }

func BoolFromInt64(n int64) bool { return n != 0 }

func BoolToInt64(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// MySQL and SQLite store a time as microseconds since 1970.

func TimeToInt64(t time.Time) int64    { return t.UnixMicro() }
func TimeFromInt64(us int64) time.Time { return time.UnixMicro(us) }

func OptionalTimeToInt64(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

// An empty text is stored as NULL.

func BytesToNullText(text []byte) *string { return TextToNullText(string(text)) }

func BytesFromNullText(text *string) []byte {
	if text == nil {
		return nil
	}
	return []byte(*text)
}

func TextToNullText(text string) *string {
	if text == "" {
		return nil
	}
	return new(text)
}

func TextFromNullText(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

func IDToText(id storage.ID) string  { return id.String() }
func IDToBytes(id storage.ID) []byte { return id[:] }

func IDFromBytes(column []byte) (id storage.ID) {
	copy(id[:], column)
	return id
}

func OptionalIDToBytes(id storage.ID) []byte {
	if id == (storage.ID{}) {
		return nil
	}
	return id[:]
}

// IDOrAnyToBytes returns no bytes for the zero value. The queries test the length.
func IDOrAnyToBytes(id query.IDOrAny) []byte {
	if id == (query.IDOrAny{}) {
		return []byte{}
	}
	return id[:]
}
