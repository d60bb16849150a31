package jobs

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/logs"
	"github.com/outboxgen/outboxgen/internal/runtime/sizing"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

type filter Filter

func (f filter) matches(j jobstore.Job) bool {
	state, at := cmp.Or(j.Outcome, j.State), j.CreatedAt
	if state == jobstore.Dead {
		at = j.AvailableAt
	}
	return allows(f.Queue, j.Queue) && allows(f.Type, j.Type) && allows(f.Version, j.Version) &&
		allows(f.Key, j.Key) && allows(f.State, State(state)) &&
		strings.Contains(j.Error, f.Error) &&
		!at.Before(f.Since) && (f.Before.IsZero() || at.Before(f.Before)) && j.Seq > f.After &&
		logs.ContainsInOrder(j.Error, f.ErrorParts) && (!f.Unfinished || state.Unfinished()) &&
		(f.Header == storage.Header{} || f.Header.Matches(statusOf(j).Headers)) &&
		(!f.Retrying || statusOf(j).Retrying()) && (f.Cancelled == nil || *f.Cancelled == j.Cancel)
}

func allows[T comparable](filter, value T) bool { return cmp.Or(filter, value) == value }

// List yields the matching jobs in the order they were enqueued. An error ends the sequence.
func (o Operator) List(ctx context.Context, wanted Filter) iter.Seq2[Status, error] {
	f := filter(wanted)
	return func(yield func(Status, error) bool) {
		db := o.store.Jobs
		visit := func(j jobstore.Job) bool { return !f.matches(j) || yield(statusOf(j), nil) }
		var unread error
		err := f.eachPage(ctx, db, func(page []jobstore.Job) (more bool) {
			more, unread = f.visitWithPayloads(ctx, db, page, visit)
			return more
		})
		if err = cmp.Or(err, unread); err != nil {
			yield(Status{}, err)
		}
	}
}

// visitWithPayloads calls visit with the matching jobs of a page, until it returns false. If the
// filter asks for payloads, it reads the jobs again with those, a few at a time.
func (f filter) visitWithPayloads(
	ctx context.Context, db jobstore.DB, page []jobstore.Job, visit func(jobstore.Job) bool,
) (more bool, _ error) {
	left := slices.DeleteFunc(slices.Clone(page),
		func(j jobstore.Job) bool { return !f.matches(j) })
	for sizes := new(sizing.Sizing); len(left) > 0; {
		n := sizing.Fit(left, sizes.Share(sizing.ReadBytes), f.wantedBytes)
		part, err := f.withPayloads(ctx, db, left[:n])
		sizes.Ended(err)
		if err != nil && (n == 1 || ctx.Err() != nil) {
			return false, err
		}
		if err != nil {
			continue
		}

		if slices.ContainsFunc(part, func(j jobstore.Job) bool { return !visit(j) }) {
			return false, nil
		}
		left = left[n:]
	}
	return true, nil
}

// wantedBytes returns the size of a job's payloads if the filter asks for them, and otherwise 0.
func (f filter) wantedBytes(j jobstore.Job) int {
	if !f.Payloads || f.MaxPayload > 0 && j.Size > f.MaxPayload {
		return 0
	}
	return j.Size
}

// withPayloads returns the jobs in order, with the wanted payloads. It leaves out those that have
// been deleted before their payloads were read.
func (f filter) withPayloads(
	ctx context.Context, db jobstore.DB, listed []jobstore.Job,
) ([]jobstore.Job, error) {
	var all, wanted []jobstore.Job
	for _, j := range listed {
		if f.wantedBytes(j) > 0 {
			wanted = append(wanted, j)
		} else {
			all = append(all, j)
		}
	}
	if len(wanted) == 0 {
		return all, nil
	}

	found, err := db.Get(ctx, idsOf(wanted), true)
	return sortedBySeq(append(all, found...)), err
}

func sortedBySeq(all []jobstore.Job) []jobstore.Job {
	slices.SortFunc(all, func(a, b jobstore.Job) int { return cmp.Compare(a.Seq, b.Seq) })
	return all
}

// findLimit is the most jobs that one search of an index returns.
const findLimit = 20_000

// eachPage calls visit with pages that include all matching jobs, until it returns false.
//
// The table has the list's order, but may consist mostly of done jobs. An index leaves those out,
// but has another order, so each search reads all of a backlog. eachPage therefore reads the table
// for as long as most of its rows match, and otherwise searches the index.
func (f filter) eachPage(
	ctx context.Context, db jobstore.DB, visit func([]jobstore.Job) bool,
) error {
	p := f.firstPage()
	if len(f.IDs) > 0 {
		_, err := f.visitIDs(ctx, db, f.IDs, visit)
		return err
	}
	isIndexed := p.Key != "" || f.storedStates() != nil
	for {
		if isIndexed {
			p.Through = p.After + 2*int64(p.Limit)
		}
		page, err := db.List(ctx, p)
		if err != nil || !visit(page) || len(page) < p.Limit && !isIndexed {
			return err
		}
		if len(page) < p.Limit {
			p.After = p.Through
			if page, err = f.find(ctx, db, p); err != nil {
				return err
			}
			for some := range slices.Chunk(page, p.Limit) {
				if more, err := f.visitIDs(ctx, db, idsOf(some), visit); !more {
					return err
				}
			}
			if len(page) < findLimit {
				return nil
			}
		}
		p.After = page[len(page)-1].Seq
	}
}

func (f filter) firstPage() jobstore.Page {
	p := jobstore.Page{
		Queue: f.Queue, Type: f.Type, Version: f.Version, State: jobstore.State(f.State),
		After: f.After,
		Limit: batchSize, Unfinished: f.Unfinished, Retrying: f.Retrying, Header: f.Header.Member(),
	}
	if f.Payloads {
		p.Limit = 50
	}
	terms := append([]string{f.Key, f.Error}, f.ErrorParts...)
	if eventstore.Storable(strings.Join(terms, " ")) { // a database may refuse other text
		p.Key, p.Error, p.ErrorParts = f.Key, f.Error, f.ErrorParts
	}
	if f.Cancelled != nil {
		p.Cancelled, p.Uncancelled = *f.Cancelled, !*f.Cancelled
	}
	if !f.Since.IsZero() {
		p.SinceMicros = f.Since.UnixMicro()
	}
	if !f.Before.IsZero() {
		p.BeforeMicros = f.Before.UnixMicro() + 1 // rounded up
	}
	return p
}

// storedStates returns the states in which matching jobs are stored, or nil if they can be done.
func (f filter) storedStates() []string {
	switch {
	case f.State == StateDead:
		return []string{string(jobstore.Dead), string(jobstore.Ended)}
	case f.State.Unfinished():
		return []string{string(f.State)}
	case f.Retrying || f.Unfinished:
		return []string{string(jobstore.Ready), string(jobstore.Running), string(jobstore.Blocked)}
	}
	return nil
}

// find searches the index of keys if p has a key, and otherwise the index of queues and states.
func (f filter) find(ctx context.Context, db jobstore.DB, p jobstore.Page) ([]jobstore.Job, error) {
	var queues []string
	for queue := ""; p.Key == ""; {
		var err error
		if queue, err = db.NextQueue(ctx, queue); err != nil {
			return nil, err
		} else if queue == "" {
			break
		} else if allows(f.Queue, queue) {
			queues = append(queues, queue)
		}
	}
	p.Limit = findLimit
	return db.Find(ctx, p, queues, f.storedStates())
}

func (f filter) visitIDs(
	ctx context.Context, db jobstore.DB, ids []outbox.ID, visit func([]jobstore.Job) bool,
) (more bool, _ error) {
	page, err := db.Get(ctx, ids, false)
	return err == nil && visit(sortedBySeq(page)), err
}

func idsOf(all []jobstore.Job) (ids []outbox.ID) {
	for _, j := range all {
		ids = append(ids, j.ID)
	}
	return ids
}
