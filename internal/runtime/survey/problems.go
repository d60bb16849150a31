package survey

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// Problem is a reason why work is not progressing.
type Problem struct {
	Store   string `json:"store,omitzero"`
	Subject string `json:"subject"` // such as "queue billing"
	Reason  string `json:"reason"`
	Error   string `json:"error,omitzero"`  // masked unless it has been cleaned
	Key     string `json:"key,omitzero"`    // may be personal, so the console leaves it out
	Tenant  string `json:"tenant,omitzero"` // of the blocker that has the key
	Command string `json:"command"`         // resolves the problem, or shows its details
	Page    string `json:"-"`               // in the console, if any
	General bool   `json:"-"`               // it can affect any key
	// Blocker is the event, message or job for which later work of its key waits, if any.
	Blocker outbox.ID `json:"blocker,omitzero"`

	isStall bool // the reason is a guess at why work has waited for long
}

// HasBlocker reports whether p names the work for which other work waits.
func (p Problem) HasBlocker() bool { return p.Blocker != outbox.ID{} }

// isSymptom reports whether p is inferred from a lack of recent writes. A database that stalls or
// that is behind causes the same.
func (p Problem) isSymptom() bool {
	return p.isStall || p.startsRole() || p.Reason == relayIsWaiting
}

// In returns the problem with a flag that chooses stores, if its command takes one.
func (p Problem) In(flag string) Problem {
	if !p.startsRole() && !strings.HasPrefix(p.Command, "inbox resume ") {
		p.Command += " " + flag
	}
	return p
}

func (p Problem) startsRole() bool {
	command, _, _ := strings.Cut(p.Command, " ")
	return command == "relay" || command == "consume" || command == "work"
}

// Problems lists the work that needs an operator's attention.
func (s *Survey) Problems() []Problem {
	all := append(s.ReportedProblems(s.Store), s.StoreProblems()...)
	if s.Store != "" {
		for i, p := range all {
			all[i] = p.In("--store " + s.Store)
		}
	}
	return append(all, s.ProcessProblems()...)
}

// ProcessProblems lists the problems that the processes report about the whole service.
func (s *Survey) ProcessProblems() []Problem {
	return slices.Concat(
		s.loginProblems(), s.slowHandlerProblems(), s.brokerProblems(), s.lossProblems(),
		s.upkeepProblems(), s.troubles(func(r StoresReport) []Trouble { return r.Faults }))
}

// StoreProblems lists the other problems.
func (s *Survey) StoreProblems() (all []Problem) {
	for _, sequence := range s.Behind {
		all = append(all, Problem{
			Subject: "database", Reason: sequence.Problem(), Command: "sequences", General: true,
		})
	}
	relayStarted := hasRelay(s.Processes)
	for _, t := range s.Topics {
		if s.shared && relayStarted && t.Oldest <= waitTimeout {
			t.NoRelay = false // the store was idle, and its relay is about to start
		}
		all = append(all, about("topic "+t.Name, t.problems(relayStarted))...)
	}
	isJobSuspected := slices.ContainsFunc(s.Queues, func(q Queue) bool { return q.suspects != nil })
	for _, c := range s.Consumers {
		all = append(all, about("consumer "+c.Name, c.problems(isJobSuspected))...)
	}
	for _, t := range s.Topics {
		all = append(all, about("topic "+t.Name, t.blockedProblems())...)
	}
	for _, q := range s.Queues {
		all = append(all, about("queue "+q.Queue, q.problems())...)
	}
	for _, t := range s.Schedules {
		if s.shared && !t.Paused && t.Next.IsZero() && s.hasWorker(t.Type.Queue) {
			continue // the worker has yet to visit this store
		}
		all = append(all, about("schedule "+t.Job, t.problems())...)
	}
	return s.explainLag(s.explainAbsences(all))
}

func (s *Survey) hasWorker(queue string) bool {
	return slices.ContainsFunc(s.Live(),
		func(p Process) bool { return slices.Contains(p.Queues, queue) })
}

// loginProblems includes silent processes that the database rejected, since a process cannot write
// its report once its last connection has closed. A later start with the same roles replaces one.
func (s *Survey) loginProblems() (all []Problem) {
	for _, p := range s.Processes {
		replaces := func(other Process) bool {
			return other.Started.After(s.Now.Add(-p.Ago)) && slices.Equal(other.Roles, p.Roles)
		}
		for _, server := range p.Rejected {
			if p.State() == "running" || p.State() == "silent" && server == "database" &&
				!slices.ContainsFunc(s.Live(), replaces) {
				all = append(all, Problem{
					Subject: "process " + p.Name, Command: "verify",
					Reason: "it cannot authenticate: the " + server + " rejects its credentials",
				})
			}
		}
	}
	return all
}

func (s *Survey) brokerProblems() (all []Problem) {
	for _, p := range s.Live() {
		for _, reason := range p.Broker {
			problem := Problem{Subject: "broker", Reason: reason, Command: "verify"}
			if !slices.Contains(all, problem) {
				all = append(all, problem)
			}
		}
	}
	return all
}

func about(subject string, all []Problem) []Problem {
	for i := range all {
		all[i].Subject = subject
	}
	return all
}

func markGeneral(all []Problem) {
	for i := range all {
		all[i].General = true
	}
}

func (r Rows) describe(noun string) string {
	return fmt.Sprintf("%s: %d, the oldest for %s", noun, r.Count, operation.Age(r.Oldest))
}

// stalls returns the reason why none of the consumer's keys may be progressing.
func (c Consumer) stalls() (all []Problem) {
	switch {
	case c.Paused:
		reason := "it is paused"
		if c.Elsewhere { // without its name, since the reader may belong to one tenant
			reason += " by another store; resume it, or repeat inbox pause to keep it paused"
		}
		if c.Unpaused > 0 {
			reason += fmt.Sprint("; replicas that have not stopped yet: ", c.Unpaused)
		}
		all = append(all, Problem{Reason: reason, Command: "inbox resume " + c.Name})
	case c.Seen.Absent():
		reason := "no process runs it; last seen: " + c.Seen.String()
		if c.silent != "" {
			reason += silence(c.silent)
		}
		all = append(all, Problem{Reason: reason, Command: "consume " + c.Name})
	case c.Unpaused > 0 && !c.Connected:
		all = append(all,
			Problem{Reason: "no replica is connected to the broker", Command: "verify"})
	case c.Undecoded:
		all = append(all, Problem{
			Reason:  "its schema registry or decoder is unavailable; the log has the error",
			Command: "verify",
		})
	case c.refusing: // the messages that wait may be another store's; see ServiceProblems
	case c.Stalled > waitTimeout:
		cause := "its handlers are stuck, or the broker is not delivering"
		if c.Failing {
			cause = "its deliveries are failing; the log has the errors"
		}
		all = append(all, Problem{
			Reason: "no progress for " + operation.Age(c.Stalled) + ": " + cause, Command: "verify",
			isStall: true,
		})
	case c.Unstored > waitTimeout:
		all = append(all, Problem{
			Reason: "a failing message waits with the broker for " + operation.Age(c.Unstored) +
				"; the log has its error, and why it is not stored",
			Command: "verify",
		})
	}
	markGeneral(all)
	return all
}

func (c Consumer) problems(isJobSuspected bool) []Problem {
	all := c.stalls()
	forWaiting, forDead, note := "inbox retry-now", "inbox replay", ""
	if c.removed { // this release would not carry out a retry or a replay
		all = nil
		forWaiting, forDead = "inbox discard --waiting", "inbox discard"
		note = "; this release does not have the consumer; discard them unless another runs it"
	}
	all = append(all, c.crashProblems(isJobSuspected)...)
	// If no waiting message has failed, they wait for those that hold their keys.
	isBehindHeld := c.held.count > 0 && c.Retrying == 0 && !c.removed
	if c.Waiting.Count > len(c.suspects) && !isBehindHeld {
		reason := c.Waiting.describe("waiting messages") + note
		if c.isReserved {
			reason += "; the oldest has " + reservedKey
		} else if c.lacksVersion && !c.removed {
			reason += "; first deploy a release that handles its version, or use inbox park"
		}
		all = append(all, Problem{
			Reason: reason, Error: c.Waiting.Error,
			Command: forWaiting + " --consumer " + c.Name,
			Page:    "waiting?consumer=" + url.QueryEscape(c.Name), Blocker: c.firstWaiting,
		})
	}
	if c.Dead.Count > 0 {
		all = append(all, Problem{
			Reason: c.Dead.describe("parked or blocking messages") + note, Error: c.Dead.Error,
			Command: forDead + " --consumer " + c.Name,
			Page:    "parked?consumer=" + url.QueryEscape(c.Name),
		})
	}
	if c.held.count > 0 && !c.removed {
		flags, list := "--consumer "+c.Name+" ", "parked?consumer="+url.QueryEscape(c.Name)
		all = append(all, c.held.heldProblem("failed message", "inbox", flags, list))
	}
	return append(all, c.replayProblems()...)
}

func (q Queue) problems() (all []Problem) {
	page := "jobs?queue=" + url.QueryEscape(q.Queue)
	add := func(reason, command, filter string) {
		all = append(all,
			Problem{Reason: reason, Command: command + " " + q.Queue, Page: page + filter})
	}
	due := "&state=ready"
	if q.Ready == 0 {
		due = "&state=retrying"
	}

	wait := func(d time.Duration) string { return "jobs have waited for up to " + operation.Age(d) }
	switch {
	case q.Paused:
		add("it is paused", "jobs resume", "")
	case q.Seen.Absent() && q.Ready+q.Running+q.Blocked+q.Failing.Count > 0:
		add("no worker runs it; last seen: "+q.Seen.String(), "work", "")
	case q.OldestUnblocked > waitTimeout && q.suspects != nil:
		add(wait(q.OldestUnblocked)+", perhaps because of crashes", "jobs list --queue", due)
	case q.OldestUnblocked > waitTimeout:
		add(wait(q.OldestUnblocked)+" for a free worker that knows their type",
			"jobs list --queue", due)
		all[0].isStall = true
	case q.Oldest > waitTimeout:
		add(wait(q.Oldest)+" behind earlier jobs of their keys",
			"jobs list --queue", "&state=blocked")
		if b := q.Blocker; b.Exists() {
			all[0].Reason += fmt.Sprintf("; the first is behind the %s job %s", b.State, b.ID)
			all[0].Blocker = b.ID
		}
	}
	markGeneral(all)
	all = append(q.crashProblems(), all...)
	if q.awaitingRetry.Count > 0 && q.Failing.Count > len(q.suspects) {
		add(q.awaitingRetry.describe("retrying jobs"), "jobs run-now --queue", "&state=retrying")
		all[len(all)-1].Error = q.awaitingRetry.Error
	}
	if q.faulted != (faultedJob{}) {
		all = append(all, q.faulted.problem())
	}
	if q.failingHooks.Count > 0 {
		add(q.failingHooks.describe("cancelled jobs whose death handler is failing"),
			"jobs list --state cancelled --queue", "&state=cancelled")
		all[len(all)-1].Error = q.failingHooks.Error
	}
	if id := q.postponedJob; id != (outbox.ID{}) {
		all = append(all, Problem{
			Reason:  "a job has been snoozing or retrying for " + operation.Age(q.Postponed),
			Command: "jobs show " + id.String(), Page: "event?id=" + id.String(),
		})
	}
	if q.Dead > 0 {
		add(fmt.Sprint("dead jobs: ", q.Dead), "jobs replay --queue", "&state=dead")
		all[len(all)-1].Error = q.deadError
	}
	if q.held.count > 0 {
		all = append(all, q.held.heldProblem("dead job", "jobs", "", page+"&state=dead"))
	}
	return all
}

func (s Schedule) problems() []Problem {
	switch {
	case s.Paused:
		return []Problem{{Reason: "it is paused", Command: "jobs resume --schedule " + s.Job}}
	case s.Late():
		return []Problem{{Reason: "no worker enqueues its ticks", Command: "work " + s.Type.Queue}}
	}
	return nil
}

func (s *Survey) upkeepProblems() (all []Problem) {
	pruning, missing := map[string]bool{}, map[string]int{}
	for _, p := range s.Live() {
		for subject, works := range p.Pruning {
			// With several stores, ReportedProblems names those in which pruning fails.
			pruning[subject] = pruning[subject] || works || p.Stores.List != ""
		}
		for name, n := range p.Missing {
			missing[name] = cmp.Or(missing[name], n)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(pruning)) {
		if !pruning[subject] {
			all = append(all, Problem{Subject: subject, Command: "verify", Reason: pruningReason})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		reason := "reconciliation is failing"
		if missing[name] > 0 {
			reason = fmt.Sprint("rows without their event: ", missing[name])
		}
		if missing[name] != 0 {
			all = append(all, Problem{Subject: name, Reason: reason, Command: "reconcile"})
		}
	}
	return all
}
