package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/operation"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

type jobStore = operation.JobStore

// withJobs adapts a command that needs jobs.
func withJobs(run func(jobCall, context.Context) error) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		store, ok := c.Store.(jobStore)
		if !ok && !c.parseOnly {
			return fmt.Errorf("%s: the service has no jobs", c.command.name)
		}
		return run(jobCall{c, store}, ctx)
	}
}

type jobCall struct {
	*call
	store jobStore
}

// jobType returns the type with the given name and version, or nil.
func (c jobCall) jobType(name string) *jobs.Type {
	return operation.JobType(c.store, name)
}

func (c jobCall) checkNames(names, known []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			slices.Sort(known)
			return fmt.Errorf("%s: unknown name %q; choose from [%s]", c.command.name, name,
				strings.Join(slices.Compact(known), " "))
		}
	}
	return nil
}

// jobSelection is the jobs that a command's arguments select.
type jobSelection struct {
	operation.Selection
	now time.Time
}

// selectJobs defines the filter flags and parses the arguments.
func (c jobCall) selectJobs(ctx context.Context) (jobSelection, error) {
	var s selection
	var queue, state string
	c.textFilter(&s.typeName, "type", "select by `type`: payment.capture or payment.capture@1")
	c.textFilter(&queue, "queue", "select by `queue`")
	c.textFilter(&state, "state",
		"select by `state`: ready, running, retrying, blocked, done, failed, cancelled, "+
			"or dead for the last two")
	c.textFilter(&s.filter.Key, "key", "select by `key`")
	c.textFilter(&s.filter.Error, "error", "select by `text` in the last error (case-sensitive)")
	c.ageFilter(&s.older, "older",
		"select jobs that died or were enqueued over this `duration` ago")
	c.ageFilter(&s.newer, "newer", "select jobs that died or were enqueued within this `duration`")
	f, now, err := c.selected(ctx, &s)
	if state != "" && err == nil {
		err = c.checkNames([]string{state}, operation.JobStates())
	}
	selected := operation.Selection{Filter: f, Queue: queue, State: jobs.State(state)}
	return jobSelection{selected, now}, err
}

func (c jobCall) cancel(ctx context.Context) error  { return c.changeJobs(ctx, new(bool)) }
func (c jobCall) discard(ctx context.Context) error { return c.changeJobs(ctx, new(bool)) }

func (c jobCall) replay(ctx context.Context) error {
	return c.changeJobs(ctx, c.flags.Bool("cancelled", false,
		"include cancelled jobs, which are otherwise replayed only by id"))
}

func (c jobCall) runNow(ctx context.Context) error {
	return c.changeJobs(ctx, c.flags.Bool("delayed", false,
		"include delayed jobs that have not failed, which otherwise need their id"))
}

// changeJobs applies the command to the selected jobs that are eligible for it. If widen is set, it
// includes the jobs that the command otherwise selects only by id.
func (c jobCall) changeJobs(ctx context.Context, widen *bool) error {
	w := c.writingFlags()
	all := c.flags.Bool("all", false, "select everything if no id or filter is given")
	s, err := c.selectJobs(ctx)
	if err != nil {
		return err
	}
	if s.String() == "" && !*all {
		return fmt.Errorf("%s: nothing selected; pass ids, a filter such as --type, or --all",
			c.command.name)
	}
	s.Cancelled, s.Delayed = *widen, *widen
	return c.changeSelected(ctx, w, s.Selection, nil)
}

// changeOf returns a change of rows that have already been selected.
func changeOf[T any](
	noun, done string, rows []T, apply func(context.Context, []T) (int, error),
) change {
	return change{
		one: noun, many: noun + "s", done: done,
		count: func(context.Context) (int, error) { return len(rows), nil },
		next:  operation.InBatches(func(context.Context) ([]T, error) { return rows, nil }, apply),
	}
}

func (c jobCall) pause(ctx context.Context) error  { return c.setPaused(ctx, true, "paused") }
func (c jobCall) resume(ctx context.Context) error { return c.setPaused(ctx, false, "resumed") }

func (c jobCall) setPaused(ctx context.Context, paused bool, done string) error {
	w := c.writingFlags()
	schedules := c.flags.Bool("schedule", false, "the names are scheduled jobs, not queues")
	names, err := c.parse()
	if err != nil {
		return err
	}
	noun, set := "queue", jobs.PauseQueue
	if *schedules {
		noun, set = "schedule", jobs.PauseSchedule
	}
	if len(names) == 0 {
		return fmt.Errorf("%s: expected the name of a %s", c.command.name, noun)
	}
	var known []string
	for _, t := range c.store.JobTypes() {
		if !*schedules {
			known = append(known, t.Queue)
		} else if t.Cron != "" {
			known = append(known, t.Name)
		}
	}
	if err := c.checkNames(names, known); err != nil {
		return err
	}
	return c.carryOut(ctx, w, noun+"="+strings.Join(names, ","), changeOf(noun, done, names,
		func(ctx context.Context, names []string) (int, error) {
			for i, name := range names {
				if err := set(ctx, c.store, name, paused); err != nil {
					return i, err
				}
			}
			return len(names), nil
		}))
}
