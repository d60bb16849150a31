package operate

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// change is something that a command does with many rows, some at a time.
type change struct {
	what string // for --json, if the command has several changes
	// The words of its sentences: 1 dead letter was replayed, 2 dead letters were replayed.
	one, many, done string
	count           func(context.Context) (int, error) // how many rows it concerns
	// next changes rows among the next ones, of which it looks at limit at most. It returns how
	// many it has changed, and false once it has seen the last one.
	next func(ctx context.Context, limit int) (changed int, more bool, err error)
}

// writing has the flags of commands that change something.
type writing struct {
	*record
	write bool
	rate  int // events a second; 0 for no limit
}

func (c *call) writingFlags() *writing {
	w := &writing{record: c.recordFlags()}
	c.flags.BoolVar(&w.write, "write", false, "apply instead of counting; needs --reason")
	c.flags.IntVar(&w.rate, "rate", 0,
		"maximum number of `events` to change per second; 0 for no limit")
	return w
}

// carryOut makes the changes or, without --write, counts what they concern. The selection is for
// the log.
func (c *call) carryOut(
	ctx context.Context, w *writing, selection string, changes ...change,
) error {
	if w.rate < 0 {
		return errors.New("--rate must not be negative; use 0 for no limit")
	}
	selection = cmp.Or(selection, "all")
	totals, total := make([]int, len(changes)), 0
	for i, ch := range changes {
		n, err := ch.count(ctx)
		if err != nil {
			return err
		}
		totals[i], total = n, total+n
	}
	if total == 0 && !c.json {
		fmt.Fprintf(c.Stderr, "Nothing matches the selection: %s.\n", oneLine(selection))
	}
	if !w.write {
		for i, ch := range changes {
			if err := c.printResult(ch, totals[i], false); err != nil {
				return err
			}
		}
		return nil
	}
	if err := w.begin(ctx, c, selection); err != nil {
		return err
	}
	p := pace{rate: w.rate, began: time.Now(), told: time.Now()}
	for _, ch := range changes {
		before := w.action.Events
		err := c.make(ctx, ch, w, &p, total)
		if err != nil {
			return fmt.Errorf("%s: stopped after %d of %d events were %s: %w; run the same "+
				"command to finish%s", c.command.name, w.action.Events, total, ch.done, err,
				c.windowAdvice())
		}
		if err := c.printResult(ch, w.action.Events-before, true); err != nil {
			return err
		}
	}
	return nil
}

// windowAdvice warns that a repeated --newer would miss the oldest events.
func (c *call) windowAdvice() (advice string) {
	c.flags.Visit(func(f *flag.Flag) {
		if f.Name == "newer" {
			advice = " (--newer counts back from now, so add the time that has passed)"
		}
	})
	return advice
}

// make makes a change.
func (c *call) make(ctx context.Context, ch change, w *writing, p *pace, total int) error {
	for more := true; more; {
		var n int
		var err error
		n, more, err = ch.next(ctx, p.batch())
		if n > 0 {
			err = errors.Join(err, w.add(ctx, n))
		}
		if err == nil {
			err = p.wait(ctx, w.action.Events, func() {
				fmt.Fprintf(c.Stderr, "%d of %d\n", w.action.Events, total)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resultJSON is how --json prints what a command has changed, or would change with --write.
type resultJSON struct {
	What    string `json:"what,omitempty"`
	Events  int    `json:"events"`
	Written bool   `json:"written"`
}

func (c *call) printResult(ch change, n int, written bool) error {
	if c.json {
		return c.printJSON(resultJSON{What: ch.what, Events: n, Written: written})
	}
	subject, were := fmt.Sprintf("%d %s", n, ch.many), "were"
	if n == 1 {
		subject, were = "1 "+ch.one, "was"
	}
	if written {
		fmt.Fprintf(c.Stdout, "%s %s %s.\n", subject, were, ch.done)
		return nil
	}
	fmt.Fprintf(c.Stdout, "%s would be %s. To apply, add --write and --reason.\n", subject, ch.done)
	return nil
}

// changeSize is how many events are changed in one transaction. Each waits for the disk, so that
// fewer at a time take longer.
const changeSize = 5000

// pace keeps a command to a rate, and says now and then how far it is.
type pace struct {
	rate        int // events a second; 0 for no limit
	began, told time.Time
}

// batch returns how many events to change at a time: a quarter of a second's worth at most.
func (p *pace) batch() int {
	if p.rate == 0 {
		return changeSize
	}
	return min(changeSize, max(1, p.rate/4))
}

// wait returns when so many events may be done.
func (p *pace) wait(ctx context.Context, done int, tell func()) error {
	if time.Since(p.told) >= time.Second {
		p.told = time.Now()
		tell()
	}
	if p.rate == 0 {
		return ctx.Err()
	}
	due := p.began.Add(time.Duration(float64(done) / float64(p.rate) * float64(time.Second)))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(due)):
		return nil
	}
}

// inBatches returns a change.next that selects all its rows before it changes any. Rows that match
// later, such as a replayed event that dies again, are left alone whatever the clock says.
func inBatches[T any](
	selectAll func(context.Context) ([]T, error), apply func(context.Context, []T) (int, error),
) func(context.Context, int) (int, bool, error) {
	var rows []T
	return func(ctx context.Context, limit int) (n int, more bool, err error) {
		if rows == nil {
			if rows, err = selectAll(ctx); err != nil || len(rows) == 0 {
				return 0, false, err
			}
		}
		batch := rows[:min(limit, len(rows))]
		rows = rows[len(batch):]
		n, err = apply(ctx, batch)
		return n, len(rows) > 0, err
	}
}

// counter returns a change.count for the events that are in a state and match a filter.
func (c *call) counter(state storage.State, f storage.Filter) func(context.Context) (int, error) {
	return func(ctx context.Context) (n int, err error) {
		r, err := c.Store.CountEvents(ctx, storage.CountEventsParams{State: state, Filter: f})
		for _, group := range r.Counts {
			n += group.Events
		}
		return n, err
	}
}

// eachEvent visits the events that are in a state and match a filter, without their payloads.
func (c *call) eachEvent(
	ctx context.Context, state storage.State, f storage.Filter, visit func(*storage.EventStatus),
) error {
	p := storage.FindEventsParams{State: state, Filter: f, Limit: changeSize}
	return c.eachPage(ctx, p, func(events []storage.EventStatus) (bool, error) {
		for i := range events {
			visit(&events[i])
		}
		return true, nil
	})
}
