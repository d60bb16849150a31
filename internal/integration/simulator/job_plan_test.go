package simulator

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// jobSettings describe a service with jobs and endpoints.
type jobSettings struct {
	InTx                 []string // the kinds of job whose handlers run in their transaction
	Workers, Limit, Rate int      // of each queue; Rate is per ratePeriod
	Attempts             int
	Backoff              time.Duration // the first retry delay
	Work                 time.Duration // of each call of a handler outside a transaction
	DeadRetention, TTL   time.Duration
	Missed               string // as in a catalogue, or empty if there is no schedule
	Hooks                bool
	Answers              bool // a hook answers the request that its job was to finish
	Atomically           bool // handlers write through Store.Atomically
	Wakeups              bool // each step wakes the runners, which otherwise have to poll
}

// jobFeatures is like features, for plans with jobs.
var jobFeatures = map[string]int{
	"replicas": 35, "workers": 35, "limit": 25, "rate": 15, "attempts": 65, "latency": 40,
	"retention": 25, "ttl": 60, "schedule": 35, "hooks": 60, "answers": 40, "atomically": 50,
	"wakeups": 40, "delays": 50, "bursts": 40, "watch": 5, "crowd": 5,

	"plain": 50, "keyed": 50, "pending": 45, "unfinished": 45, "period": 30, "access": 35,
	"direct": 30, "middleware": 15, "finish": 40,

	"fail": 70, "flaky": 40, "permanent": 60, "decline": 35, "snooze": 35, "slow": 40, "hang": 25,
	"panic": 20, "frozen": 15, "rollback": 10, "poison": 10,
	"database": 15, "commits": 15, "crash": 20, "deploy": 25, "expire": 15, "pause": 25,

	"cancel": 50, "replace": 40, "reschedule": 40,
	"jobs-cancel": 50, "jobs-replay": 70, "jobs-run-now": 40, "jobs-discard": 30,
}

func (c chooser) jobPlan() plan {
	p := plan{jobs: c.jobSettings()}
	p.Stores, p.Replicas = 1, 1+option(c, "replicas", 1, 1, 2)
	for range 3 + c.IntN(3) {
		p.steps = append(p.steps, c.jobEpisode()...)
	}
	if c.has["watch"] {
		p.steps = append(p.steps, step{
			Do: "watch", Kind: pick(c, "plain", "keyed"), Key: "a", N: option(c, "crowd", 10_000),
			Fault: pick(c, "fail", "permanent", "hang", "snooze"),
		})
	}
	return p
}

// A plan without the features workers, attempts and ttl seldom comes near these limits.
const (
	usualWorkers  = 8
	usualAttempts = 20
	usualTTL      = 24 * time.Hour
)

func (c chooser) jobSettings() *jobSettings {
	s := &jobSettings{
		Workers:       cmp.Or(option(c, "workers", 1, 2, 3), usualWorkers),
		Limit:         option(c, "limit", 1, 2, 3),
		Rate:          option(c, "rate", 5, 10),
		Attempts:      cmp.Or(option(c, "attempts", 1, 2, 3, 5), usualAttempts),
		Backoff:       pick(c, 4*time.Second, 4*time.Second, time.Minute),
		Work:          option(c, "latency", 250*time.Millisecond, 3*time.Second),
		DeadRetention: option(c, "retention", 40*time.Second),
		TTL:           cmp.Or(option(c, "ttl", 10*time.Second, 40*time.Second), usualTTL),
		Missed:        option(c, "schedule", "last", "all", "skip"),
		Hooks:         c.has["hooks"], Answers: c.has["answers"],
		Atomically: c.has["atomically"], Wakeups: c.has["wakeups"],
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if c.IntN(3) == 0 {
			s.InTx = append(s.InTx, kind)
		}
	}
	return s
}

// jobEpisode returns traffic of one kind, mostly for one key, with upsets and changes in between.
func (c chooser) jobEpisode() (steps []step) {
	subject := cmp.Or(pick(c, c.among("plain", "keyed", "pending", "unfinished", "period",
		"access", "direct", "middleware", "finish")...), "plain")
	key := pick(c, "a", "b")
	for i := range 5 + c.IntN(8) {
		s := c.traffic(subject, pick(c, key, key, key, key, "c"))
		if i == 0 || c.IntN(4) == 0 {
			s.Fault = c.jobFault()
		}
		switch n := c.IntN(20); {
		case i == 0 || n < 9:
		case n < 10:
			s = step{Do: "repair", Key: key}
		case n < 12:
			s = c.jobUpset()
		case n < 15 && s.Do != "request":
			s.Do = cmp.Or(pick(c, c.among("cancel", "replace", "reschedule")...), s.Do)
			s.With = pick(c, "", "", "", "id", "id", "abort")
		default:
			name := pick(c,
				c.among("jobs-cancel", "jobs-replay", "jobs-run-now", "jobs-discard")...)
			s = step{
				Do: cmp.Or(strings.Replace(name, "-", " ", 1), "status"), Kind: s.Kind, Key: s.Key,
				With: pick(c, "", "id", "widened"), N: c.IntN(3),
			}
		}
		s.Then += time.Duration(pick(c, 0, 0, 300, 1000, 2000, 6000, 12000)) * time.Millisecond
		steps = append(steps, s)
	}
	if c.IntN(4) == 0 {
		steps[len(steps)-1].Then += promptly + 2*tick // long enough to see a stall
	}
	return steps
}

func (c chooser) jobFault() string {
	fault := pick(c, c.among("fail", "flaky", "permanent", "decline", "snooze", "slow", "hang",
		"panic", "frozen", "rollback", "poison")...)
	if fault == "poison" && !c.has["attempts"] { // only max_attempts can end a series of crashes
		return "fail"
	}
	return fault
}

// traffic returns an enqueue or a request.
func (c chooser) traffic(kind, key string) step {
	switch kind {
	case "direct", "middleware", "finish":
		return step{
			Do: "request", Kind: kind, Key: key, N: pick(c, 1, 1, 2, 3),
			With: pick(c, "", "", "", "", "content", "caller"),
		}
	case "access":
		kind = pick(c, "grant", "revoke")
	}
	return step{
		Do: "enqueue", Kind: kind, Key: key, N: cmp.Or(option(c, "bursts", 0, 0, 3, 6), 1),
		For: option(c, "delays", 0, 0, 0, 0, 20*time.Second, 20*time.Second, time.Hour, -window),
		With: pick(c, "", "high", "low", "retain", "chain", "abort", "overlap", "bare",
			"checkpoints", "id", "hook", ""),
	}
}

func (c chooser) jobUpset() step {
	s := step{N: c.IntN(3), For: pick(c, 2*time.Second, 20*time.Second, 40*time.Second)}
	s.Do = pick(c,
		c.among("database", "commits", "crash", "deploy", "expire", "pause", "schedule")...)
	switch s.Do {
	case "":
		return step{Do: "status"}
	case "pause":
		s.Key = pick(c, queues...)
	case "schedule":
		downtime := pick(c, window, 2*window+tick)
		return pick(c, step{Do: "tick"}, step{Do: "pause", Key: schedule, For: window},
			step{Do: "database", For: downtime, Then: downtime})
	}
	return s
}
