package simulator

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/runtime/erase"
	"github.com/outboxgen/outboxgen/runtime/inbox/inboxstore"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// piece is an event, a job or a request of one side.
type piece struct {
	side        side
	kind, label string
}

func (p piece) key() string { return p.label[:min(1, len(p.label))] }

// neighbourWorld is one run of a plan with a neighbour.
type neighbourWorld struct {
	*world
	plan     neighbourPlan
	operator neighbourStore

	// Only the plan's goroutine uses these.
	numbers  map[piece]int       // the last number of each side, kind and key
	lasting  map[piece]bool      // the work that nothing resolves
	troubled map[piece]bool      // the work that has had a fault, which commands choose from
	applied  map[string][]string // the labels of the observed side's effects, by kind and key
	// hasChangedHeld is set from a command on an observed held message until the next rest.
	hasChangedHeld bool

	// world.mu guards these.
	faults map[piece]string
	calls  []piece // each effect names its place here
}

// runSides runs a plan, with or without the neighbour's actions. After each action of the observed
// side, it passes the action's index and that side's results to next, until next returns false.
func runSides(t *testing.T, p neighbourPlan, hasNeighbour bool, next func(int, []string) bool) {
	p.Replicas, p.Stores = max(1, p.Replicas), 1
	w := &neighbourWorld{
		world: newWorld(t, onSQLite, p.settings, &reached{}), plan: p,
		numbers: map[piece]int{}, lasting: map[piece]bool{}, troubled: map[piece]bool{},
		applied: map[string][]string{}, faults: map[piece]string{},
	}
	defer w.stop()
	w.workload = w
	w.startService()
	w.operator = w.open(nil)

	for n, a := range p.actions {
		if a.Side == neighbour && !hasNeighbour {
			continue
		}
		w.log.Debug("action", "number", n, "action", a)
		answers := w.act(a)
		if a.Side == neighbour {
			continue
		}

		results := append(w.awaitRest(), answers...)
		var f *failure
		if w.locked(func() { f = w.failure }); f != nil {
			t.Fatalf("action %d fails the check %q: %s\n\t%v", n, f.check, f.reason, p)
		}
		if !next(n, results) {
			return
		}
		w.checkLasting()
	}
}

// act performs an action, and returns the answers that it got.
func (w *neighbourWorld) act(a action) (answers []string) {
	a.Person = cmp.Or(a.Person, "ann")
	ctx := withTenant(w.ctx, string(a.Side))
	switch a.Do {
	case "wait":
	case "post", "submit", "cancel", "replace", "reschedule":
		must(w.t, w.operator.Transact(ctx, func(tx *sql.Tx) error {
			for n := range max(1, a.N) {
				answer, err := w.write(ctx, tx, a, n)
				if err != nil {
					return err
				}
				answers = append(answers, answer)
			}
			return nil
		}))
	case "request":
		return []string{w.request(ctx, a)}
	case "repair":
		w.mu.Lock()
		defer w.mu.Unlock()
		for work := range w.faults {
			if work.side == a.Side && work.key() == a.Key && !w.lasting[work] {
				delete(w.faults, work)
			}
		}
	case "restart":
		w.start(0, v1)
		w.pass(3 * tick) // for the replicas to share the partitions
	case "erase": // the context names the tenant
		_, err := erase.Run(ctx, w.operator, erase.Options{
			Subject: idOf(a.Person).String(), Discard: true, AllTenants: w.plan.Leak == eraseAll,
		})
		must(w.t, err)
	default:
		return w.resolve(a)
	}
	return answers
}

// write makes the nth call of an action in a business transaction, and describes its answer.
func (w *neighbourWorld) write(ctx context.Context, tx *sql.Tx, a action, n int) (string, error) {
	args := w.plan.parcelOf(a.Side, a.Key, a.Person)
	var options []jobs.Option
	if a.Do == "submit" || a.Do == "replace" { // a list of jobs has their headers, but no arguments
		args.Label = w.newLabel(a, "job", n)
		options = append(options, jobs.WithHeader("label", args.Label))
	}
	if a.Delayed {
		options = append(options, jobs.After(24*time.Hour))
	}

	switch twins := jobs.ByUnique(args); a.Do {
	case "post":
		e := purchase{declared: w.plan.eventType(a.Side), Shop: a.Key, Customer: args.Customer}
		e.Label = w.newLabel(a, "event", n)
		id, err := w.operator.EnqueueVersions(ctx, tx, []sqliteEvent{e})
		return fmt.Sprintf("event %s has the id %s", e.Label, id), err
	case "submit":
		ref, err := jobs.Enqueue(ctx, w.operator, tx, args, options...)
		return fmt.Sprintf("job %s is a duplicate: %t", args.Label, ref.Duplicate), err
	case "replace":
		ref, err := jobs.ReplaceTx(ctx, w.operator, tx, twins, args, options...)
		return fmt.Sprintf("replacement %s is a duplicate: %t", args.Label, ref.Duplicate), err
	case "reschedule":
		matched, err := jobs.RescheduleTx(ctx, w.operator, tx, twins, jobs.After(time.Second))
		return fmt.Sprintf("rescheduled %+v", matched), err
	default:
		matched, err := jobs.CancelTx(ctx, w.operator, tx, twins)
		return fmt.Sprintf("cancelled %+v", matched), err
	}
}

// request sends a request whose idempotency key is the action's key, and describes its response.
func (w *neighbourWorld) request(ctx context.Context, a action) string {
	label := a.Key + " for " + a.Person
	w.locked(func() { w.faults[piece{a.Side, "request", label}] = a.Fault })

	r := httptest.NewRequestWithContext(ctx, "POST", "/", strings.NewReader(requestBody(label)))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Idempotency-Key", `"`+a.Key+`"`)
	response := httptest.NewRecorder()
	w.endpoint().ServeHTTP(response, r)
	return fmt.Sprintf("request %s: %d %s", label, response.Code, response.Body)
}

// newLabel returns the label of an action's nth event or job, and gives that work its fault. Each
// side counts for itself, so both use the same labels, and so the same payloads and derived ids.
func (w *neighbourWorld) newLabel(a action, kind string, n int) string {
	counter := piece{a.Side, kind, a.Key}
	w.numbers[counter]++
	work := piece{a.Side, kind, fmt.Sprintf("%s%02d", a.Key, w.numbers[counter])}
	if n == a.Healthy {
		w.lasting[work], w.troubled[work] = a.Lasts, a.Fault != ""
		w.locked(func() { w.faults[work] = a.Fault })
	}
	return work.label
}

// storedWork is a row of the outbox, the inbox or the jobs.
type storedWork struct {
	piece
	id    outbox.ID
	state string
	// attempts is 0 for work that is still being retried, whose count depends on random delays.
	attempts int
}

// commandsByState has the command for each action that applies to a state.
var commandsByState = map[string]map[string]string{
	"pending": {"retry": "events retry-now", "park": "events park"},
	"dead":    {"replay": "dead replay", "discard": "dead discard"},
	"waiting": {
		"retry": "inbox retry-now", "park": "inbox park", "discard": "inbox discard --waiting",
	},
	"held":           {"replay": "inbox replay", "park": "inbox park", "discard": "inbox discard"},
	"parked":         {"replay": "inbox replay", "discard": "inbox discard"},
	"unfinished job": {"retry": "jobs run-now", "discard": "jobs cancel"},
	"dead job":       {"replay": "jobs replay", "discard": "jobs discard"},
}

// resolve runs a command on the first troubled work of a side's key to which the action applies.
// It selects one id, because a command with several would race with the work that it releases.
func (w *neighbourWorld) resolve(a action) (answers []string) {
	for _, row := range w.stored(a.Side) {
		command := commandsByState[row.state][a.Do]
		if command != "" && row.key() == a.Key && w.troubled[row.piece] && !w.lasting[row.piece] {
			w.hasChangedHeld = w.hasChangedHeld || a.Side == observed && row.state == "held"
			rows, _ := w.change(command + " " + row.id.String())
			if a.Do == "retry" { // it does not count work that happens to be due already
				return nil
			}
			return []string{fmt.Sprintf("%s of %s changed %d rows", command, row.label, rows)}
		}
	}
	return nil
}

// stored returns a side's rows, sorted by kind, label and state.
func (w *neighbourWorld) stored(s side) []storedWork {
	rows := slices.Concat(w.storedEvents(), w.storedMessages(), w.storedJobs())
	slices.SortFunc(rows, func(a, b storedWork) int {
		return cmp.Or(strings.Compare(a.kind, b.kind), strings.Compare(a.label, b.label),
			strings.Compare(a.state, b.state))
	})
	return slices.DeleteFunc(rows, func(row storedWork) bool { return row.side != s })
}

func (w *neighbourWorld) storedEvents() (rows []storedWork) {
	for _, state := range []eventstore.State{
		eventstore.StatePending, eventstore.StateDead, eventstore.StatePublished,
	} {
		found, err := w.operator.parts.FindEvents(w.t.Context(),
			eventstore.FindEventsParams{State: state, Limit: 10_000, Payloads: true})
		must(w.t, err)
		for _, e := range found.Events {
			row := storedWork{pieceOf(e.Headers, e.Payload), e.ID, string(state), 0}
			if state == eventstore.StateDead {
				row.attempts = int(e.Attempts)
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func (w *neighbourWorld) storedMessages() (rows []storedWork) {
	listed, err := w.operator.ListDeadMessages(w.t.Context(), inboxstore.ListDeadMessagesParams{
		Filter: inboxstore.Filter{State: inboxstore.StateAny}, Limit: 10_000, Payloads: true,
	})
	must(w.t, err)
	for _, m := range listed.Messages {
		row := storedWork{pieceOf(m.Headers, m.Payload), m.ID, "parked", int(m.Attempts)}
		if m.Waiting() {
			row.state, row.attempts = "waiting", 0
		} else if m.Blocking {
			row.state = "held"
		}
		if w.OnFailure == "block" { // a blocked message is still retried
			row.attempts = 0
		}
		rows = append(rows, row)
	}
	return rows
}

func (w *neighbourWorld) storedJobs() (rows []storedWork) {
	for j, err := range jobs.OperatorOf(w.operator).List(w.t.Context(), jobs.Filter{}) {
		must(w.t, err)
		work := piece{side(j.Headers[tenantHeader]), "job", j.Headers["label"]}
		row := storedWork{work, j.ID, string(j.State), j.Attempts}
		if j.State.Unfinished() { // a runner marks a job as blocked only when it meets the job
			row.state, row.attempts = "unfinished", 0
		} else if j.Cancelled {
			row.state, row.attempts = "cancelled", 0
		}
		row.state += " job"
		rows = append(rows, row)
	}
	return rows
}

// results describes the observed side's effects and rows.
func (w *neighbourWorld) results() (lines []string) {
	synctest.Wait()
	w.locked(func() {
		w.eachEffect(w.databases[0], func(n int64) {
			work := w.calls[n]
			series := work.kind + "s of " + work.key()
			if work.kind == "job" && w.plan.Keyless {
				series = "job " + work.label
			}
			if work.side == observed {
				w.applied[series] = append(w.applied[series], work.label)
			}
		})
	})

	for series, labels := range w.applied {
		lines = append(lines, fmt.Sprintf("applied %s: %v", series, labels))
	}
	slices.Sort(lines)
	for _, row := range w.stored(observed) {
		lines = append(lines, fmt.Sprintf("%s %s: %s, with %d attempts",
			row.kind, row.label, row.state, row.attempts))
	}
	return lines
}

// awaitRest returns the observed side's results once they have stopped changing. Retry delays are
// random, so only the results at rest are equal in two runs.
func (w *neighbourWorld) awaitRest() []string {
	for before, began := w.results(), time.Now(); ; {
		// This outlasts a poll, followed by all the attempts of one piece of work.
		rest := 3 * tick
		if w.Local && w.hasChangedHeld { // the relay tries a held message's event less often
			rest = promptly
		}
		w.pass(rest)
		after := w.results()
		if slices.Equal(before, after) {
			w.hasChangedHeld = false
			return after
		}
		if time.Since(began) > recovery {
			w.t.Fatalf("results still change: %s\n\t%v", linesMissingFrom(before, after), w.plan)
		}
		before = after
	}
}

// checkLasting checks that the neighbour's lasting work is still unresolved.
func (w *neighbourWorld) checkLasting() {
	rows := w.stored(neighbour)
	for work, lasts := range w.lasting {
		isUnresolved := slices.ContainsFunc(rows, func(row storedWork) bool {
			return row.piece == work && commandsByState[row.state] != nil
		})
		if lasts && !isUnresolved {
			w.t.Fatalf("%v should be unresolved, but the rows are %v\n\t%v", work, rows, w.plan)
		}
	}
}
