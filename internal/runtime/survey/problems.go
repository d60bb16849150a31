package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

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
	Command string `json:"command"`         // resolves the problem; see Kind
	Page    string `json:"-"`               // in the console, if any
	General bool   `json:"-"`               // it can affect any key
	// Blocker is the event, message or job for which later work of its key waits, if any.
	Blocker outbox.ID `json:"blocker,omitzero"`
	Kind    Kind      `json:"problem"`

	isStall bool // the reason is a guess at why work has waited for long
}

// HasBlocker reports whether p names the work for which other work waits.
func (p Problem) HasBlocker() bool { return p.Blocker != outbox.ID{} }

// isSymptom reports whether p is inferred from a lack of recent writes. A database that stalls or
// that is behind causes the same.
func (p Problem) isSymptom() bool {
	return p.isStall || p.startsRole() || p.Kind == RelayIsWaiting
}

// In returns the problem with a flag that chooses stores, if its command takes one.
func (p Problem) In(flag string) Problem {
	if !p.startsRole() && p.Kind != ConsumerPaused {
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
			Kind: SequenceBehind, Subject: "database", Reason: sequence.Problem(),
			Command: "sequences", General: true,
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
					Kind: CredentialsRejected, Subject: "process " + p.Name, Command: "verify",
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
			problem := Problem{
				Kind: BrokerSettings, Subject: "broker", Reason: reason, Command: "verify",
			}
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

func (r Rows) describe(noun string) string {
	return fmt.Sprintf("%s: %d, the oldest for %s", noun, r.Count, operation.Age(r.Oldest))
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
			all = append(all, Problem{
				Kind: PruningFails, Subject: subject, Reason: pruningReason, Command: "verify",
			})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		switch n := missing[name]; {
		case n > 0:
			all = append(all, Problem{
				Kind: MissingEvents, Subject: name, Command: "reconcile --repair --type " + name,
				Reason: fmt.Sprintf("rows without their event: %d; reconcile lists them", n),
			})
		case n < 0:
			all = append(all, Problem{
				Kind: ReconcileFails, Subject: name, Reason: "reconciliation is failing",
				Command: "reconcile --type " + name,
			})
		}
	}
	return all
}
