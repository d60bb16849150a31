package handlertx

import (
	"context"
	"fmt"
	"math/bits"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// The isolation levels, as the catalogue spells them.
const (
	ReadCommitted  = "read_committed"
	RepeatableRead = "repeatable_read"
	Serializable   = "serializable"
)

// The owners of transactions, other than consumers.
const (
	Jobs      = "(jobs)"
	Endpoints = "(endpoints)"
)

// SlotOwner returns the name under which a transaction takes its slot.
func SlotOwner(o Options) string {
	return o.Owner + o.Queue
}

// Options describe a transaction.
type Options = storage.TxOptions

// IsBatch reports whether several of a consumer's handlers share the transaction.
func IsBatch(o Options) bool { return IsConsumer(o.Owner) && !o.Repeatable }

// IsConsumer reports whether an owner of transactions is a consumer.
func IsConsumer(owner string) bool { return owner != "" && !isQueue(owner) && owner != Endpoints }

func isQueue(owner string) bool { return strings.HasPrefix(owner, Jobs) }

func withDefaults(ctx context.Context, o Options) Options {
	if o.Owner == "" && o.Isolation == "" {
		o.Isolation = ReadCommitted
	}
	if deadline, ok := ctx.Deadline(); ok && o.Idle == 0 {
		o.Idle = IdleUntil(deadline)
	}
	return o
}

// IdleUntil returns a limit on idleness that ends at least a second after deadline. It is rounded
// up to five significant bits, because drivers prepare a statement for each value.
func IdleUntil(deadline time.Time) time.Duration {
	seconds := uint(min(max(0, time.Until(deadline)), 20*24*time.Hour)/time.Second) + 2
	step := uint(1) << max(0, bits.Len(seconds)-5)
	return time.Duration((seconds+step-1)/step*step) * time.Second
}

// CheckIsolation returns an error unless level is empty or an isolation level.
func CheckIsolation(level string) error {
	switch level {
	case "", ReadCommitted, RepeatableRead, Serializable:
		return nil
	}
	return fmt.Errorf("%q is not an isolation level: use %s, %s or %s",
		level, ReadCommitted, RepeatableRead, Serializable)
}
