package history

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/jobstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// readJobs reads the jobs that work from the given time may have caused, and takes those of the
// key, unless that is empty. A small table is read whole. In a large one, dead and unfinished jobs
// have their own bounds, so that done jobs cannot hide them.
func (s *search) readJobs(ctx context.Context, key string, from time.Time) {
	store := s.Store
	if store.Jobs == nil {
		return
	}
	after, isReadable := int64(0), s.All
	if !s.All {
		s.read(ctx, "jobs", func(ctx context.Context) (err error) {
			after, err = startOfScan(ctx, store.Jobs, from.Add(-clockSlack))
			isReadable = err == nil
			return err
		})
	}
	if !isReadable { // each further read would wait as long
		return
	}
	isComplete := s.scanJobs(ctx, "jobs", jobs.Filter{After: after}, key)
	if isComplete && (after == 0 || key == "") {
		return
	}
	if key != "" {
		s.scanJobs(ctx, "jobs of the key", jobs.Filter{Key: key}, key)
	}
	for _, state := range []jobs.State{
		jobs.StateBlocked, jobs.StateReady, jobs.StateRunning, jobs.StateDead,
	} {
		s.scanJobs(ctx, string(state)+" jobs", jobs.Filter{State: state}, key)
	}
	if after > 0 && key != "" {
		s.noteBound("Older done jobs were not searched.")
	}
}

// scanJobs reads the jobs of a filter, and takes those of the key. It reports whether it saw all.
func (s *search) scanJobs(
	ctx context.Context, rows string, f jobs.Filter, key string,
) (isComplete bool) {
	store := s.Store
	if store.Jobs == nil {
		return true
	}
	f.Payloads = key != "" && f.Key == "" && len(s.keyFields) > 0
	isOwn := selectsOwn(storage.Filter{Key: f.Key, Header: f.Header})
	admit := s.counter(rows, isOwn)
	holds := survey.JobHolds{Store: store}

	var own, named []*Entry
	var held chains[jobs.Status]
	s.read(ctx, rows, func(ctx context.Context) error {
		for j, err := range jobs.OperatorOf(store).List(ctx, f) {
			if err != nil || !admit() {
				return err
			}
			isHolder, err := holds.HoldsKey(ctx, j, s.Now)
			if err != nil {
				return err
			}
			if !s.examineJob(j, isHolder, &held) {
				continue
			}
			t := operation.JobType(store, j.Type)
			e := s.addJob(j, t)
			e.Blocking = isHolder

			if isOwn || key != "" && j.Key == key {
				own = append(own, e)
			} else if names := s.keyArguments(j, t); names != nil {
				e.keyFields, named = names, append(named, e)
			}
		}
		isComplete = true
		return nil
	})

	found := len(own) + len(named)
	own = s.newest(own, rows, f.State.Unfinished())
	named = s.newest(named, rows, f.State.Unfinished())
	s.take(own...)
	s.named = append(s.named, named...)

	for _, j := range held.starts() {
		e := s.addJob(j, operation.JobType(store, j.Type))
		e.Blocking = true
		if key != "" {
			s.take(e)
		}
	}
	return isComplete && len(own)+len(named) == found
}

// examineJob is examineEvent for a job. A job that has failed holds its key during its retry too.
func (s *search) examineJob(j jobs.Status, isHolder bool, held *chains[jobs.Status]) (isOwn bool) {
	isForeign := s.isForeign(j.ID, j.Type, j.Headers)
	if s.key == "" || j.Key != s.key {
		return !isForeign
	}
	s.OthersHaveKey = s.OthersHaveKey || isForeign

	own := lane{topic: j.Queue}
	if j.KeyTenant == "" && j.State.Unfinished() {
		held.addShared(own, j.Seq)
	}
	if isForeign && (isHolder || j.State.Unfinished() && j.Error != "") {
		held.addHolder(j, own, j.Seq, j.KeyTenant)
	}
	return !isForeign
}

// keyFieldsOf returns the field of the key of each event and job in a store's catalogue.
func keyFieldsOf(store *parts.Store) map[string]string {
	fields := map[string]string{}
	if handlers, ok := declared.Handlers(store); ok {
		for _, t := range handlers.Types {
			fields[t.String()] = t.KeyField
		}
	}
	if store.Jobs != nil {
		for _, t := range jobs.TypesOf(store) {
			fields[t.String()] = t.KeyField
		}
	}

	maps.DeleteFunc(fields, func(_, field string) bool { return field == "" })
	return fields
}

// keyArguments returns the names of a job's top-level arguments that equal the key, and that are
// named like the key's field of some event or job. Any other argument, such as an amount, would
// equal the key by chance. It skips personal arguments, because a match would reveal their values.
func (s *search) keyArguments(j jobs.Status, t *jobs.Type) (names []string) {
	var args map[string]json.RawMessage
	if s.key == "" || t == nil || json.Unmarshal(j.Args, &args) != nil {
		return nil
	}
	fields := slices.Collect(maps.Values(s.keyFields))

	for _, name := range t.PublicArgs {
		var text string
		var number json.Number
		isEqual := json.Unmarshal(args[name], &text) == nil && text == s.key ||
			json.Unmarshal(args[name], &number) == nil && string(number) == s.key
		if isEqual && slices.Contains(fields, name) {
			names = append(names, name)
		}
	}
	return names
}

// chooseArguments keeps those of the jobs that name the key whose argument has the name of this
// key's field. If the story's entries do not show that name, the field of any key will do.
func (s *search) chooseArguments() {
	var fields []string
	for _, e := range s.Entries {
		if field := s.keyFields[e.Type]; field != "" {
			fields = append(fields, field)
		}
	}

	s.named = slices.DeleteFunc(s.named, func(e *Entry) bool {
		i := slices.IndexFunc(e.keyFields,
			func(name string) bool { return fields == nil || slices.Contains(fields, name) })
		if i >= 0 {
			e.Argument = e.keyFields[i]
		}
		return i < 0
	})
}

// startOfScan returns the seq after which a scan finds the jobs that were enqueued from the given
// time on. It is earlier if the scan has room for more, and 0 if no job precedes it.
func startOfScan(ctx context.Context, db jobstore.DB, from time.Time) (int64, error) {
	first, err := db.List(ctx, jobstore.Page{Limit: maxScanned + 1})
	if len(first) <= maxScanned {
		return 0, err
	}
	start, err := lastSeq(ctx, db, func(j jobstore.Job) bool { return j.CreatedAt.Before(from) })
	if err != nil {
		return 0, err
	}
	end, err := lastSeq(ctx, db, func(jobstore.Job) bool { return true })
	return min(start, end-maxScanned), err
}

// lastSeq returns the seq of the last job that is early, or 0. Jobs have no index on time, but
// their seqs rise with it, so a binary search needs only a few dozen lookups.
func lastSeq(ctx context.Context, db jobstore.DB, isEarly func(jobstore.Job) bool) (int64, error) {
	low, high := int64(0), int64(math.MaxInt64)
	for low < high {
		middle := low + min(low, (high-low)/2) // doubles until it has passed the end
		next, err := db.List(ctx, jobstore.Page{After: middle, Limit: 1})
		switch {
		case err != nil:
			return 0, err
		case len(next) > 0 && isEarly(next[0]):
			low = next[0].Seq
		default:
			high = middle
		}
	}
	return low, nil
}
