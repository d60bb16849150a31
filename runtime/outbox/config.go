package outbox

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// Config configures a relay. The zero value of a field selects its default.
type Config struct {
	// Lease is how long the relay is considered alive after a heartbeat. It sends three heartbeats
	// per lease. The shards of a killed relay are idle until its lease expires. Defaults to 30 s;
	// the minimum is 100 ms.
	Lease time.Duration
	// PublishTimeout limits the duration of one publish. It must not exceed half of Lease. Defaults
	// to 10 s or a third of Lease, whichever is less.
	PublishTimeout time.Duration
	// Concurrency is the maximum number of concurrent Publisher calls. Calls to an unusually slow
	// topic are not counted, so it cannot starve the others. Defaults to 64, or 4 for a
	// BatchPublisher.
	Concurrency int
	// MaxInFlight is the maximum number of events that have been read but not yet settled. Defaults
	// to 4,096, or 1,024 for each of a service's several stores; the minimum is 64.
	MaxInFlight int
	// MaxInFlightBytes limits the total size of the payloads in the relay's memory. Each topic can
	// exceed it by one event, whatever that event's size. Defaults to 16 MiB.
	MaxInFlightBytes int
	// PollInterval is the longest interval between polls. The relay reads sooner when an enqueue
	// wakes it, and after it finds an event that nobody announced. Defaults to 1 s.
	PollInterval time.Duration
	// MinReadInterval trades latency for CPU time. While events arrive steadily, reads start at
	// least this far apart, which delays an event by half the interval on average. A lone event and
	// a backlog are read at once. Defaults to 15 ms, and is capped at PollInterval. A negative
	// value turns pacing off.
	MinReadInterval time.Duration
	// MaxAttempts is the number of rejections after which an event becomes a dead letter. Failures
	// to reach the broker are not counted. With Unlimited, only Permanent rejections create dead
	// letters. Without a broker, a handler's errors count only if this is set. Defaults to 12.
	MaxAttempts int
	// MinRetryDelay and MaxRetryDelay control the backoff after a rejection. Each delay is random,
	// with an upper bound that starts at MinRetryDelay and doubles up to MaxRetryDelay. They
	// default to 1 s and 15 min.
	MinRetryDelay, MaxRetryDelay time.Duration
	// DrainTimeout is how long Run waits, after its context is done, for running publishes to
	// finish and be recorded. It then cancels them, and unrecorded events are published again
	// later. Defaults to PublishTimeout + max(PublishTimeout, Lease/3).
	DrainTimeout time.Duration
	// Types is the result of the generated PayloadTypes function. If it is set, Run warns about
	// event types that can exceed MaxInFlightBytes or the broker's limit (see SizeLimiter).
	Types []PayloadType
	// WaitForSchema makes Run log a missing migration and wait for it, instead of returning
	// ErrMigrationMissing. Use it if the relay can start before migrations finish. Run checks again
	// at least every 15 s.
	WaitForSchema bool
	// DirectConnection declares that each connection has its own PostgreSQL session, so LISTEN is
	// safe. Set it behind a proxy that the relay mistakes for a pooler, such as Neon's direct
	// endpoint. Never set it behind a transaction pooler.
	DirectConnection bool
	// PauseMaintenance stops this relay from creating and dropping partitions and from deleting
	// expired events. Set it on all relays while logical replication, which does not copy new
	// partitions, is running. Published events go to the default partition meanwhile.
	PauseMaintenance bool
	// Logger receives reports of dead letters, lost leases and broker or database outages. Payloads
	// and keys are never logged. Defaults to slog.Default().
	Logger *slog.Logger
	// Observer, if not nil, receives the relay's metrics.
	Observer metrics.Observer

	isMaxAttemptsSet bool // the limit then applies to the failures of consumers too
}

// Unlimited is the value of Config.MaxAttempts for relays that never give up on an event.
const Unlimited = -1

// longestLease is short enough for the end of a lease to fit a time.Duration.
const longestLease = 365 * 24 * time.Hour

func (c Config) withDefaults(publisher Publisher) Config {
	setDefault(&c.Lease, 30*time.Second)
	setDefault(&c.PublishTimeout, min(10*time.Second, c.Lease/3))
	if _, ok := publisher.(BatchPublisher); ok {
		setDefault(&c.Concurrency, 4)
	}
	setDefault(&c.Concurrency, 64)
	setDefault(&c.MaxInFlight, 4096)
	setDefault(&c.MaxInFlightBytes, 16<<20)
	setDefault(&c.PollInterval, time.Second)
	setDefault(&c.MinReadInterval, 15*time.Millisecond)
	c.MinReadInterval = min(c.MinReadInterval, c.PollInterval)
	c.isMaxAttemptsSet = c.MaxAttempts != 0
	setDefault(&c.MaxAttempts, 12)
	setDefault(&c.MinRetryDelay, time.Second)
	setDefault(&c.MaxRetryDelay, max(c.MinRetryDelay, 15*time.Minute))
	setDefault(&c.DrainTimeout, c.PublishTimeout+c.grace())
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

// grace is how long settling may take at the end, and in addition how long giving the shards back
// may take.
func (c Config) grace() time.Duration { return max(c.PublishTimeout, c.Lease/3) }

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func (c Config) validate() error {
	var errs []error
	refuse := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf("outbox: config: "+format, args...))
		}
	}
	refuse(c.Lease < 100*time.Millisecond, "Lease is %v; it must be at least 100ms", c.Lease)
	refuse(c.Lease > longestLease, "Lease is %v; it must be at most %v", c.Lease, longestLease)
	refuse(c.PublishTimeout < 0 || c.PublishTimeout > c.Lease/2,
		"PublishTimeout is %v; it must be at most half of Lease (%v)",
		c.PublishTimeout, c.Lease)
	refuse(c.Concurrency < 0, "Concurrency is %d", c.Concurrency)
	refuse(c.MaxInFlight < 64, "MaxInFlight is %d; it must be at least 64", c.MaxInFlight)
	refuse(c.MaxInFlightBytes < 0, "MaxInFlightBytes is %d", c.MaxInFlightBytes)
	refuse(c.PollInterval < 0, "PollInterval is %v", c.PollInterval)
	refuse(c.MaxAttempts < Unlimited || c.MaxAttempts > math.MaxInt32,
		"MaxAttempts is %d; use at most %d, or outbox.Unlimited",
		c.MaxAttempts, math.MaxInt32)
	refuse(c.MinRetryDelay < 0 || c.MaxRetryDelay < c.MinRetryDelay,
		"MinRetryDelay is %v and MaxRetryDelay is %v; they must be non-negative and in ascending "+
			"order",
		c.MinRetryDelay, c.MaxRetryDelay)
	refuse(c.DrainTimeout < 0, "DrainTimeout is %v; it must not be negative", c.DrainTimeout)
	return errors.Join(errs...)
}
