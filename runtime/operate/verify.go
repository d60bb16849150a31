package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// brokerTimeout is how long verify waits for the broker.
const brokerTimeout = 10 * time.Second

// lockTimeout is how long verify waits for a lock that stops all writes.
const lockTimeout = 10 * time.Second

// verification collects what command verify has found.
type verification struct {
	*call
	problems int
}

// findingJSON is how --json prints a result of verify.
type findingJSON struct {
	Store   string `json:"store,omitempty"`
	Check   string `json:"check"`
	OK      bool   `json:"ok"`
	Problem string `json:"problem,omitempty"`
	Warning string `json:"warning,omitempty"`
}

// storedJSON is how --json prints how many events there are in a state, for outboxgen retire.
type storedJSON struct {
	Type   string           `json:"type"`
	State  eventstore.State `json:"state"`
	Events int              `json:"events"`
}

// report prints the result of a check, which has passed if there are no problems.
func (v *verification) report(check string, problems ...string) {
	v.problems += len(problems)
	if len(problems) == 0 {
		v.say(findingJSON{Check: check, OK: true}, "ok       %s\n", check)
	}
	for _, p := range problems {
		v.say(findingJSON{Check: check, Problem: p}, "PROBLEM  %s: %s\n", check, oneLine(p))
	}
}

// warn prints findings that do not change the exit code. It prints nothing if there are none.
func (v *verification) warn(check string, warnings ...string) {
	for _, w := range warnings {
		v.say(findingJSON{Check: check, OK: true, Warning: w}, "WARNING  %s: %s\n", check,
			oneLine(w))
	}
}

type verifyArguments struct {
	sample int
	direct bool
}

func verifyFlags(c *call) {
	direct, err := strconv.ParseBool(os.Getenv("OUTBOXGEN_DIRECT_CONNECTION"))
	if err != nil {
		direct = c.Service.Relay.DirectConnection
	}
	c.flags.BoolVar(&c.args.verify.direct, "direct-connection", direct,
		directUsage+" [$OUTBOXGEN_DIRECT_CONNECTION]")
	c.flags.IntVar(&c.args.verify.sample, "sample", 1000,
		"maximum number of `payloads` to check per type and state; 0 for all")
}

func runVerify(ctx context.Context, c *call) error {
	v := &verification{call: c}
	switch { // several checks write, and would hang
	case survey.CommitsWait(ctx, c.Store):
		v.report("database", survey.StandbyReason)
		return errProblems
	case survey.WritesAreLocked(ctx, c.Store, lockTimeout):
		v.report("database", survey.LockReason(c.Store))
		return errProblems
	}

	isOnlyStore := c.member == nil // otherwise verifyStores has checked the service as a whole
	if isOnlyStore {
		v.program()
	}
	v.migrations(ctx)
	// The broker is checked even if a migration is missing, as it is before an upgrade.
	err := v.database(ctx)
	if isOnlyStore && (err == nil || err == errProblems) {
		v.broker(ctx)
		v.checker().Schemas(ctx, v.serviceConfig())
	}
	if err != nil {
		return err
	}

	if err := v.storedJobs(ctx, c.args.verify.sample); err != nil {
		return err
	}
	if err := v.payloads(ctx, c.args.verify.sample); err != nil {
		return err
	}
	if v.problems > 0 {
		return errProblems
	}
	return nil
}

// database checks the tables and the server. It returns an error if the verification must end.
func (v *verification) database(ctx context.Context) error {
	checker := v.checker()
	if areBehind := checker.Sequences(ctx); areBehind {
		return errProblems
	}
	asked := time.Now()
	state, err := v.Store.Inspect(ctx, eventstore.InspectParams{Diagnose: true})
	switch {
	case errors.Is(err, eventstore.ErrUnusable):
		v.report("tables", v.directed(err))
		return errProblems // the other checks would only say the same
	case errors.As(err, new(eventstore.RefusedSetting)):
		v.report("database", err.Error())
		return errProblems
	case err != nil:
		return err
	}
	v.report("tables", state.Problems...)
	checker.Indexes(ctx, state.Problems)
	checker.Triggers(ctx)
	checker.Clock(asked, state.Now)
	checker.Notifications(ctx, v.args.verify.direct)
	checker.Connections(ctx)
	checker.Replication(ctx)
	checker.Grants(ctx, v.member != nil, state.Problems)
	v.rights(ctx)
	if err := checker.Access(ctx); err != nil {
		return err
	}
	checker.Order(ctx)
	v.functions(ctx)
	v.reconciliations(ctx)
	if err := v.debezium(ctx); err != nil {
		return err
	}
	checker.Publishing(ctx)
	return nil
}

// payloads reads what is in the database with the code of this release: what waits, what is dead,
// and what can be published again.
func (v *verification) payloads(ctx context.Context, sample int) error {
	counted, err := v.Store.CountEvents(ctx, eventstore.CountEventsParams{})
	if err != nil {
		return err
	}
	events := map[group]int{}
	for _, e := range counted.Counts {
		events[group{e.State, e.Type, e.Version}] += e.Events
	}
	var problems []string
	for _, g := range slices.SortedFunc(maps.Keys(events), group.compare) {
		if v.json {
			v.emit(storedJSON{eventstore.TypeName(g.name, int(g.version)), g.state, events[g]})
		}
		problem, err := v.group(ctx, g, events[g], sample)
		if err != nil {
			return err
		}
		if problem != "" {
			problems = append(problems, problem)
		}
	}
	v.report("payloads", problems...)
	return nil
}

// group is the events of one state and type.
type group struct {
	state   eventstore.State
	name    string
	version int32
}

func (g group) compare(h group) int {
	return cmp.Or(cmp.Compare(g.name, h.name), cmp.Compare(g.version, h.version),
		cmp.Compare(g.state, h.state))
}

// group returns what is wrong with a group of events, or "". It checks up to sample payloads.
func (v *verification) group(
	ctx context.Context, g group, events, sample int,
) (problem string, err error) {
	name := eventstore.TypeName(g.name, int(g.version))
	t, known := v.typeOf(g.name, g.version)
	if !known {
		return fmt.Sprintf("%s: %d %s, and this release does not know the type; keep it in the "+
			"catalogue until they are gone", name, events, g.state), nil
	}
	p := eventstore.FindEventsParams{
		State: g.state, Filter: storage.Filter{Type: g.name, Version: g.version},
		Limit: payloadPageSize, Payloads: true,
	}
	var read, unreadable int
	var first error
	err = operation.EachPage(ctx, v.Store, p, func(page []eventstore.EventStatus) (bool, error) {
		for _, e := range page {
			if sample > 0 && read == sample {
				return false, nil
			}
			if e.ContentType == eventstore.Cleared {
				continue
			}
			read++
			if err := t.Check(e.Payload); err != nil {
				unreadable++
				first = cmp.Or(first, err)
			}
		}
		return true, nil
	})
	if err != nil || unreadable == 0 {
		return "", err
	}
	return fmt.Sprintf("%s: %d %s; this release cannot read %d of the %d payloads checked: %v",
		name, events, g.state, unreadable, read, first), nil
}
