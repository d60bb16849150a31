package jobs

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/runtime/metrics"
)

// Config configures a Runner. The zero value is ready to use.
type Config struct {
	// Lease is how long a job stays claimed without renewal, and so how soon it restarts after a
	// crash. Leases are renewed after a third of this time. Defaults to 30 s; at least 100 ms.
	Lease time.Duration
	// PollInterval is the longest time between checks for due jobs, expired leases and cron ticks.
	// Defaults to 1 s, or a third of Lease if that is shorter.
	PollInterval time.Duration
	// DrainTimeout is how long running jobs may continue after Run's context ends. Defaults to
	// 20 s.
	DrainTimeout time.Duration

	// These apply to jobs for which the catalogue sets no value.

	Timeout       time.Duration // of one attempt; defaults to 1 minute
	MaxAttempts   int           // defaults to 20; may be outbox.Unlimited
	MinRetryDelay time.Duration // defaults to 1 s
	MaxRetryDelay time.Duration // defaults to 1 hour

	// DirectConnection has the same meaning as in outbox.Config.
	DirectConnection bool
	// Logger defaults to slog.Default().
	Logger *slog.Logger
	// Observer receives metrics if it is not nil.
	Observer metrics.Observer
}

func (c Config) withDefaults() Config {
	c.Lease = cmp.Or(c.Lease, 30*time.Second)
	c.PollInterval = cmp.Or(c.PollInterval, min(time.Second, c.Lease/3))
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 20*time.Second)
	c.Timeout = cmp.Or(c.Timeout, time.Minute)
	c.MaxAttempts = cmp.Or(c.MaxAttempts, 20)
	c.MaxRetryDelay = cmp.Or(c.MaxRetryDelay, max(time.Hour, c.MinRetryDelay))
	c.MinRetryDelay = cmp.Or(c.MinRetryDelay, min(time.Second, c.MaxRetryDelay))
	c.Logger = logs.Limit(cmp.Or(c.Logger, slog.Default()))
	return c
}

func (c Config) validate() error {
	switch {
	case c.Lease < 100*time.Millisecond:
		return errors.New("jobs: Config.Lease must be at least 100 ms")
	case min(c.PollInterval, c.DrainTimeout, c.Timeout, c.MinRetryDelay) < 0:
		return errors.New("jobs: Config has a negative duration")
	case c.MinRetryDelay > c.MaxRetryDelay:
		return errors.New("jobs: Config.MinRetryDelay exceeds MaxRetryDelay")
	case c.MaxAttempts < -1:
		return errors.New("jobs: Config.MaxAttempts must be positive or outbox.Unlimited")
	}
	return nil
}
