package compat

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// compareQueues compares queue settings. A queue's stored jobs and Go names are checked with its
// jobs.
func (c *comparer) compareQueues() {
	for _, name := range keys(c.old.Queues, c.next.Queues) {
		old, before := c.old.Queues[name]
		next, now := c.next.Queues[name]
		switch d := (declaration{c, "queues", name}); {
		case !before:
			c.addCompatible([]string{"queues", name}, name, "adds queue "+name)
		case !now:
			c.addCompatible([]string{"queues", name}, name, "removes queue "+name)
		default:
			d.compareSafe("workers", number(old.Workers), number(next.Workers))
			d.compareSafe("limit", number(old.Limit), number(next.Limit))
			d.compareSafe("rate", old.Rate, next.Rate)
			d.compareSafe("dead_retention", plain(old.DeadRetention), plain(next.DeadRetention))
			d.compareSafe("cancelled_retention",
				plain(old.CancelledRetention), plain(next.CancelledRetention))
		}
	}
}

func (c *comparer) compareJobs() {
	for _, name := range keys(c.old.Jobs, c.next.Jobs) {
		old, before := c.old.Jobs[name]
		next, now := c.next.Jobs[name]
		switch d := (declaration{c, "jobs", name}); {
		case !before:
			c.addCompatible([]string{"jobs", name}, name, "adds job "+name+" on queue "+next.Queue)
			d.compareJobSuccessor(next)
		case !now:
			d.reportRemoval(old.Deprecated, harm{diag.JobNoDelete, NewReaders | Source,
				"stored jobs of this version would never run",
				"remove a job only after deprecating it, and when none is unfinished or dead"})
		default:
			d.compareJob(old, next)
		}
	}
}

func (d declaration) compareJob(old, next lock.Job) {
	d.check("queue", old.Queue, next.Queue, true, harm{diag.JobSameQueue, Topology | Source,
		"stored jobs stay in the old queue, where no new worker runs them",
		"add a new version on the new queue"})
	d.jobIdentity(old, next, d.c.isSamePath)
	signature := harm{diag.JobSameHandler, Source, "the handler's signature changes",
		"add a new version; or change the handler and add an exception (breaking.allow)"}
	d.check("transaction", strconv.FormatBool(old.Transaction),
		strconv.FormatBool(next.Transaction), true, signature)
	if (len(old.Result) == 0) != (len(next.Result) == 0) {
		d.check("result", list(keys(old.Result, nil)), list(keys(next.Result, nil)), true,
			signature)
	}
	d.compareEmits("emits", old.Emits, next.Emits)
	d.compareDeathHandler(old.OnDead, next.OnDead)
	d.compareSafe("isolation", old.Isolation, next.Isolation)
	d.compareSafe("timeout", plain(old.Timeout), plain(next.Timeout))
	d.compareSafe("retry", retry(old.Retry), retry(next.Retry))
	d.compareSafe("on_failure", cmp.Or(old.OnFailure, holds), cmp.Or(next.OnFailure, holds))
	d.compareSafe("priority", old.Priority, next.Priority)
	d.compareSafe("retention", plain(old.Retention), plain(next.Retention))
	d.compareSafe("schedule", old.Schedule, next.Schedule)
	d.compareSafe("deprecated", old.Deprecated, next.Deprecated)
}

var lostDeathHandler = harm{diag.JobSameHandler, Source,
	"jobs die without compensation",
	"keep on_dead; or add an exception (breaking.allow)"}

func (d declaration) compareDeathHandler(old, next *lock.DeathHandler) {
	switch {
	case old != nil && next != nil:
		d.compareEmits("on_dead.emits", old.Emits, next.Emits)
	case old != nil:
		d.check("on_dead", "set", "", true, lostDeathHandler)
	case next != nil:
		d.check("on_dead", "", "set", true, harm{diag.JobSameHandler, Source,
			"the worker needs another method, which old runners do not call",
			"after the deployment, check the jobs that died during it; or add a new version"})
		d.c.last().Severity = diag.Warning
	}
}

// jobIdentity compares the settings that order and deduplicate jobs.
func (d declaration) jobIdentity(
	old, next lock.Job, samePath func(old, next lock.Event, a, b string) bool,
) {
	same := func(a, b string) bool {
		return samePath(lock.Event{Fields: old.Args}, lock.Event{Fields: next.Args}, a, b)
	}
	const help = "keep it; or add an exception (breaking.allow) and deploy when no job is stored"
	d.check("key", old.Key, next.Key, !same(old.Key, next.Key), harm{diag.JobSameKey, Topology,
		"old and new jobs can run at once and out of order", help})
	d.compareKeySharing(diag.JobSameKey, sharingOfJob(old), sharingOfJob(next))
	sameUnique := old.UniqueWhile == next.UniqueWhile &&
		slices.EqualFunc(old.UniqueBy, next.UniqueBy, same)
	d.check("unique", uniqueness(old), uniqueness(next), old.UniqueWhile != "" && !sameUnique,
		harm{diag.JobSameUnique, Topology, "duplicates of stored jobs may run", help})
}

func uniqueness(j lock.Job) string {
	if j.UniqueWhile == "" {
		return ""
	}
	return "[" + strings.Join(j.UniqueBy, " ") + "] while " + plain(j.UniqueWhile)
}

// compareJobSuccessor warns if a new version loses the order, uniqueness, death handler or pii of
// the previous one.
func (d declaration) compareJobSuccessor(next lock.Job) {
	c, previous := d.c, 0
	base, version := splitVersion(d.name)
	for name := range c.old.Jobs {
		if other, v := splitVersion(name); other == base && v < version {
			previous = max(previous, v)
		}
	}
	if previous == 0 {
		return
	}
	before := joinVersion(base, previous)
	old, start := c.old.Jobs[before], len(c.changes)
	d.jobIdentity(old, next, c.isSameKey)
	d.check("queue", old.Queue, next.Queue, old.Key != "",
		harm{diag.JobSameQueue, Topology, "keys order jobs within one queue", ""})
	for i := range c.changes[start:] {
		change := &c.changes[start+i]
		if change.Text += " (compared with " + before + ")"; change.Rule != "" {
			change.Severity = diag.Warning
			change.Help = "let the jobs of " + before + " finish before enqueueing this version"
		}
	}
	if old.OnDead != nil && next.OnDead == nil {
		d.check("on_dead", "set in "+before, "", true, lostDeathHandler)
		c.last().Severity = diag.Warning
	}
	for _, role := range []string{"args", "result"} {
		name := d.name + "." + role
		c.reportLostPII(before, owner{name: name, at: d.at(role)},
			lock.Type{Fields: c.oldBodies[before+"."+role].fields},
			lock.Type{Fields: c.nextBodies[name].fields}, map[pair]bool{})
	}
}
