package console

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/runtime/internal/sizing"
	"github.com/outboxgen/outboxgen/runtime/internal/upper/operation"
	"github.com/outboxgen/outboxgen/runtime/jobs"
)

const pageSize = 50

// list describes a page that lists rows of one kind.
type list struct {
	Name, Title, About string
	Group, Time        string // column headings
	Actions            []action
	filters            string // in addition to the common ones
}

// action is the button for an entry in operation.Changes.
type action struct {
	Command, Verb, Effect string
	Danger                bool
}

var lists = []*list{
	{
		Name: "pending", Title: "Pending events", Group: "Topic", Time: "Enqueued",
		About: "Committed events that the relay has yet to publish.", filters: "topic",
		Actions: []action{{"events retry-now", "Retry",
			"Events that await a retry become due at once, with fresh attempts.", false}},
	}, {
		Name: "delayed", Title: "Delayed events", Group: "Topic", Time: "Due",
		About: "Events that will be published at a later time.", filters: "topic",
	}, {
		Name: "published", Title: "Published events", Group: "Topic", Time: "Published",
		About: "Events are kept here if the catalogue sets relay.retention.", filters: "topic",
	}, {
		Name: "dead", Title: "Dead letters", Group: "Topic", Time: "Died",
		About: "Events that the relay has given up on.", filters: "topic",
		Actions: []action{
			{"dead replay", "Replay", "The relay publishes them again, with the same ids.", false},
			{"dead discard", "Discard", "They are deleted and will never be published.", true},
		},
	}, {
		Name: "waiting", Title: "Waiting messages", Group: "Consumer", Time: "Stored",
		About:   "Failing messages that will be retried, and later ones of their keys.",
		filters: "consumer topic",
		Actions: []action{
			{"inbox retry-now", "Retry", "Failing messages skip their backoff.", false},
			{"inbox park", "Park",
				"Their keys continue without them. You can replay them.", true},
		},
	}, {
		Name: "parked", Title: "Parked messages", Group: "Consumer", Time: "Parked",
		About: "Messages that a consumer has given up on.", filters: "consumer topic",
		Actions: []action{
			{"inbox replay", "Replay", "Running consumers handle them again in seconds.", false},
			{"inbox discard", "Discard", "They are deleted and recorded as handled.", true},
		},
	}, {
		Name: "jobs", Title: "Jobs", Group: "Queue", Time: "Enqueued",
		About:   "Background jobs. Retrying ones have failed, and will run again.",
		filters: "queue state",
		Actions: []action{
			{"jobs replay", "Replay",
				"Dead jobs run again. Cancelled ones are included only if you ticked them.", false},
			{"jobs run-now", "Run now",
				"Jobs skip their backoff. Delayed ones run only if ticked or selected by state.",
				false},
			{"jobs cancel", "Cancel", "Running jobs are told to stop. Others do not start.", true},
			{"jobs discard", "Discard", "Dead jobs are deleted and will never run.", true},
		},
	},
}

// Has reports whether the list has a filter.
func (l *list) Has(filter string) bool {
	const common = "id row among type older newer private "
	return slices.Contains(strings.Fields(common+l.filters), filter)
}

// actionsFor returns the actions that apply to rows in a state, or all of them for "".
func (l *list) actionsFor(state jobs.State) []action {
	if state == operation.StateRetrying || state == operation.StateDelayed {
		state = jobs.StateReady
	}
	return slices.DeleteFunc(slices.Clone(l.Actions), func(a action) bool {
		if a.Command == "jobs run-now" {
			return state != "" && state != jobs.StateReady
		}
		return state == jobs.StateDone ||
			state != "" && state.Unfinished() != (a.Command == "jobs cancel")
	})
}

// Lists returns the lists that the service has.
func (r *request) Lists() []*list {
	return slices.DeleteFunc(slices.Clone(lists), func(l *list) bool {
		return l.Has("consumer") && r.inbox == nil || l.Name == "jobs" && r.jobs == nil
	})
}

func (r *request) listNamed(name string) *list {
	for _, l := range r.Lists() {
		if l.Name == name {
			return l
		}
	}
	return nil
}

type listView struct {
	List    *list
	Filter  filter
	Actions []action
	States  []string
	Names   map[string][]string // suggestions, by filter
	Table   *table              // nil while loading
}

// table is a page of rows.
type table struct {
	List     *list
	Rows     []record
	Next     string // the cursor of the next page, if any
	Ticks    bool   // whether to show checkboxes
	Revealed bool   // keys may be personal, so they must not become part of an address
}

func (r *request) list(l *list) error {
	f, err := r.filter(l, "after", "order")
	if err != nil {
		return err
	}
	after, err := operation.ParseCursor(r.form.Get("after"))
	if err != nil {
		return invalid("The page's position is not valid. Start from the first page.")
	}
	read := r.read
	switch r.form.Get("order") {
	case "newest":
		read = r.readNewest
	case "":
	default:
		return invalid("The order must be newest, or absent.")
	}
	v := listView{List: l, Filter: f, States: operation.JobStates(), Names: r.names(l.Name)}
	if r.Write {
		v.Actions = l.actionsFor(f.State)
	}
	t := &table{List: l, Ticks: len(v.Actions) > 0, Revealed: r.Revealed()}
	v.Table, err = await(r, "rows", func(ctx context.Context) (*table, error) {
		now, err := r.now(ctx)
		if err == nil {
			t.Rows, err = read(ctx, l, f.at(now), window{after: after, limit: pageSize + 1})
		}
		if len(t.Rows) > pageSize {
			t.Rows = t.Rows[:pageSize]
			t.Next = operation.Cursor(t.Rows[pageSize-1].position())
		}
		if err == nil && !r.Revealed() {
			err = r.addPublicKeys(ctx, l, f.at(now), t.Rows)
		}
		t.Rows = slices.DeleteFunc(t.Rows, func(v record) bool { return f.excludes(v.Seq) })
		return t, err
	})
	if v.Table != nil {
		err = r.auditReveal(f.at(time.Now()), len(v.Table.Rows))
	}
	if err != nil {
		return err
	}
	return r.render("list", l.Title, v)
}

// addPublicKeys reads the rows of a page again with their payloads, which show whose keys are
// public. The search for a page may read many more rows, so it leaves the payloads out. A payload
// that exceeds its share of one read is left out here too, and only its own page shows its key.
func (r *request) addPublicKeys(
	ctx context.Context, l *list, s operation.Selection, rows []record,
) error {
	if !(table{Rows: rows}).HasKeys() {
		return nil
	}
	start := rows[0].position()
	if r.form.Get("order") == "newest" {
		start = rows[len(rows)-1].position()
	}
	start.Seq--

	whole, err := r.read(ctx, l, s, window{
		after: start, limit: len(rows), payloads: true, maxPayload: sizing.ReadBytes / pageSize,
	})
	for _, w := range whole {
		isSame := func(v record) bool { return v.ID == w.ID && v.Seq == w.Seq }
		if i := slices.IndexFunc(rows, isSame); i >= 0 {
			rows[i].Key = w.Key
		}
	}
	return err
}

// names returns the catalogue's names for the filters of a list.
func (h *Handler) names(list string) map[string][]string {
	names := map[string][]string{"consumer": h.reader.ConsumerNames()}
	add := func(filter, name string) { names[filter] = append(names[filter], name) }
	if list == "jobs" {
		for _, t := range h.jobs.JobTypes() {
			add("type", t.String())
			add("queue", t.Queue)
		}
	} else {
		for name, t := range h.types {
			add("type", name)
			add("topic", t.Topic)
		}
	}
	for filter, all := range names {
		slices.Sort(all)
		names[filter] = slices.Compact(all)
	}
	return names
}

// HasKeys reports whether any row has a key.
func (t table) HasKeys() bool {
	return slices.ContainsFunc(t.Rows, func(v record) bool { return v.key != "" })
}

// HasErrors reports whether any row has failed.
func (t table) HasErrors() bool {
	return slices.ContainsFunc(t.Rows, func(v record) bool { return v.Error != "" })
}
