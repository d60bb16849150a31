//go:build servers

package console_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/outboxgen/outboxgen/internal/runtime/store/consumerstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/internal/testutil/members"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// criterion is one value of a filter, as an operator types it, and the rows that it selects.
type criterion struct {
	value   string
	selects func(row) bool
}

// criteria holds the filters by the names that the console and the commands share.
var criteria = map[string][]criterion{
	"type": {
		{usualType, func(r row) bool { return r.typeName == usualType }},
		{usualType + "@1", func(r row) bool { return r.typeName == usualType && r.version == 1 }},
	},
	"topic":    {{usualTopic, func(r row) bool { return r.topic == usualTopic }}},
	"consumer": {{usualOwner, func(r row) bool { return r.owner == usualOwner }}},
	"queue":    {{usualOwner, func(r row) bool { return r.owner == usualOwner }}},
	"key":      {{sharedKey, func(r row) bool { return r.key == sharedKey }}},
	"header":   {{"tenant=" + usualTenant, func(r row) bool { return r.tenant == usualTenant }}},
	"error":    {{"closed", func(r row) bool { return strings.Contains(r.lastError, "closed") }}},
	"older":    {{fmt.Sprint(lowerLimit, "h"), func(r row) bool { return r.age > lowerLimit }}},
	"newer":    {{fmt.Sprint(upperLimit, "h"), func(r row) bool { return r.age < upperLimit }}},
	"state":    jobStates(),
}

func jobStates() (all []criterion) {
	for _, k := range kinds {
		isKnown := slices.ContainsFunc(all, func(c criterion) bool { return c.value == k.state })
		if k.list == "jobs" && !isKnown {
			all = append(all, criterion{k.state, func(r row) bool { return r.state == k.state }})
		}
	}
	return all
}

// wantTelling checks that a filter includes several of the rows and excludes another, since a test
// could otherwise pass without the filter. Lists without errors give no such choice for errors.
func (p *population) wantTelling(name, filter string, rows []row, selects func(row) bool) {
	p.Helper()
	isOfErrors := slices.Contains([]string{"error", "like", "Error", "ErrorParts"}, filter)
	if isOfErrors && !slices.ContainsFunc(rows, func(r row) bool { return r.hasFailed }) {
		return
	}
	if n := len(where(rows, selects)); n < 2 || n == len(rows) {
		p.Errorf("%s: the filter selects %d of %d rows, want several but not all",
			name, n, len(rows))
	}
}

// isChosen selects the rows whose ids a test passes.
func isChosen(r row) bool { return r.variation == "first" || r.variation == "old" }

// eachList calls test with the name of each list, and a database of the engine that has that list.
func eachList(t *testing.T, engine string, test func(p *population, list string)) {
	for fixture, hasList := range map[string]func(string) bool{
		"payments": func(list string) bool { return list != "published" },
		"personal": func(list string) bool { return list == "published" },
	} {
		t.Run(fixture, func(t *testing.T) {
			t.Parallel()
			p := newWorld(t, engine+"/"+fixture).newPopulation()
			for _, list := range slices.Sorted(maps.Keys(tablesOfLists)) {
				if hasList(list) {
					test(p, list)
				}
			}
		})
	}
}

// storeFilter has every field of the stores' filters.
type storeFilter struct {
	events   storage.Filter
	consumer string
	jobs     jobs.Filter
}

// fieldCase sets one field in each of the filters that have it.
type fieldCase struct {
	filter  storeFilter
	selects func(row) bool
}

func fieldCases(rows []row) map[string]fieldCase {
	var ids []uuid.UUID
	for _, r := range where(rows, isChosen) {
		ids = append(ids, r.id)
	}
	shared := func(f storage.Filter) storeFilter {
		return storeFilter{events: f, jobs: jobs.Filter{
			IDs: f.IDs, Type: f.Type, Version: int(f.Version), Key: f.Key, Header: f.Header,
			Error: f.Error, ErrorParts: f.ErrorParts, Since: f.Since, Before: f.Before,
		}}
	}
	ofJobs := func(f jobs.Filter) storeFilter { return storeFilter{jobs: f} }
	inState := func(states ...string) func(row) bool {
		return func(r row) bool { return slices.Contains(states, r.state) }
	}
	isDead := inState("dead", "cancelled")
	as := func(filter string) func(row) bool { return criteria[filter][0].selects }
	tenant := storage.Header{Name: "tenant", Value: usualTenant}

	return map[string]fieldCase{
		"IDs":  {shared(storage.Filter{IDs: ids}), isChosen},
		"Type": {shared(storage.Filter{Type: usualType}), as("type")},
		"Version": {shared(storage.Filter{Type: usualType, Version: 1}),
			criteria["type"][1].selects},
		"Topic":      {shared(storage.Filter{Topic: usualTopic}), as("topic")},
		"Key":        {shared(storage.Filter{Key: sharedKey}), as("key")},
		"Header":     {shared(storage.Filter{Header: tenant}), as("header")},
		"Error":      {shared(storage.Filter{Error: "closed"}), as("error")},
		"ErrorParts": {shared(storage.Filter{ErrorParts: []string{"ed", " at"}}), as("error")},
		"Before":     {shared(storage.Filter{Before: hours(-lowerLimit).time()}), as("older")},
		"Since":      {shared(storage.Filter{Since: hours(-upperLimit).time()}), as("newer")},
		"Consumer":   {storeFilter{consumer: usualOwner}, as("consumer")},
		"Queue":      {ofJobs(jobs.Filter{Queue: usualOwner}), as("queue")},
		"State":      {ofJobs(jobs.Filter{State: jobs.StateDead}), isDead},
		"Retrying":   {ofJobs(jobs.Filter{Retrying: true}), inState("retrying")},
		"Cancelled":  {ofJobs(jobs.Filter{Cancelled: new(true)}), inState("cancelled")},
		"Unfinished": {ofJobs(jobs.Filter{Unfinished: true}), isUnfinished},
	}
}

// checkStoreFilters lists and counts the rows of a list with each field of its store's filter.
func checkStoreFilters(p *population, list string) {
	rows := p.fillList(list)
	fields, exempt := members.Fields[storage.Filter](), map[string]string{}
	switch list {
	case "waiting", "parked":
		fields = members.Fields[inboxstore.Filter]()
		exempt["State"] = "it chooses between these two lists"
	case "jobs":
		fields = members.Fields[jobs.Filter]()
		exempt["After"] = "it continues a list"
		exempt["Payloads"], exempt["MaxPayload"] = "it selects no rows", "it selects no rows"
	}
	cases := fieldCases(rows)
	maps.DeleteFunc(cases, func(field string, _ fieldCase) bool {
		return !slices.Contains(fields, field) || exempt[field] != ""
	})
	members.Cover(p, fields, cases, exempt)

	for field, c := range cases {
		name, want := list+" by "+field, where(rows, c.selects)
		p.wantTelling(name, field, rows, c.selects)
		ids, counted := p.readFromStore(list, c.filter)
		p.wantIDs(name, ids, want)
		p.want(name+": count", counted, len(want))
	}
}

// readFromStore returns the ids that the store lists, and how many rows it counts.
func (p *population) readFromStore(list string, f storeFilter) (ids []string, counted int) {
	switch list {
	case "waiting":
		return p.readMessages(f, inboxstore.StateWaiting)
	case "parked":
		return p.readMessages(f, inboxstore.StateDead)
	case "jobs":
		for j, err := range jobs.OperatorOf(p.Store).List(p.Context(), f.jobs) {
			p.must(err)
			ids = append(ids, j.ID.String())
		}
		return ids, len(ids) // no count of jobs takes a filter
	}

	found, err := parts.Of(p.Store).FindEvents(p.Context(),
		eventstore.FindEventsParams{State: eventstore.State(list), Filter: f.events, Limit: 100})
	p.must(err)
	for _, e := range found.Events {
		ids = append(ids, e.ID.String())
	}
	if list == "published" {
		return ids, len(ids) // stores do not count published events
	}

	counts, err := parts.Of(p.Store).CountEvents(p.Context(),
		eventstore.CountEventsParams{State: eventstore.State(list), Filter: f.events})
	p.must(err)
	for _, c := range counts.Counts {
		counted += c.Events
	}
	return ids, counted
}

func (p *population) readMessages(f storeFilter, s inboxstore.State) (ids []string, counted int) {
	store := parts.Of(p.Store).Inbox
	filter := inboxstore.Filter{Filter: f.events, Consumer: f.consumer, State: s}
	found, err := store.ListDeadMessages(p.Context(),
		inboxstore.ListDeadMessagesParams{Filter: filter, Limit: 100})
	p.must(err)
	for _, m := range found.Messages {
		ids = append(ids, m.ID.String())
	}

	counts, err := store.CountDeadMessages(p.Context(),
		consumerstore.CountDeadMessagesParams{Filter: filter})
	p.must(err)
	for _, c := range counts.Counts {
		counted += c.Messages
	}
	return ids, counted
}

// The stores' filters and the commands share a test, so that they can share its databases.
func TestEveryFilterOfStoresAndCommandsSelectsItsRows(t *testing.T) {
	t.Parallel()
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			eachList(t, engine, func(p *population, list string) {
				checkStoreFilters(p, list)
				checkCommands(p, list)
			})
		})
	}
}
