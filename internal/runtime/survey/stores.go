package survey

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/operation"
)

// StoresReport is the part of a Process that describes several stores.
type StoresReport struct {
	List    string             `json:"list"`              // a hash of the listed names
	Trouble map[string]Trouble `json:"trouble,omitempty"` // by store
	Faults  []Trouble          `json:"faults,omitempty"`  // that concern no single store
	// Refusing lists the consumers that have recently found a message's store unavailable.
	Refusing []string `json:"refusing,omitempty"`
}

// Trouble is something that a process finds wrong with its stores. The state of a store that is not
// ready, such as "down", is also a Trouble.
type Trouble string

// The troubles of one store.
const (
	ReadOnly   Trouble = "read-only"
	Stalled    Trouble = "stalled"
	Missing    Trouble = "missing"
	Unlisted   Trouble = "unlisted"
	Overdue    Trouble = "overdue"
	NotPruning Trouble = "not pruning"
)

// The troubles of no single store. They are also labels of metric.StoreFailing.
const (
	OfList        Trouble = "(list)"
	OfMessages    Trouble = "(unknown)"
	OfRequests    Trouble = "(requests)"
	OfConnections Trouble = "(connections)"
)

const (
	listOrRetire  = "; list it, or list it as suspended or retired"
	pruningReason = "pruning is failing, or --pause-maintenance is set; see the log"
)

var troubleReasons = map[Trouble]string{
	"down":     "the store cannot be reached; the log has the error",
	ReadOnly:   "the store refuses writes",
	Stalled:    "the store's handlers make no progress, as behind a lock, so its messages wait",
	Missing:    "the store has left the list, so its work has stopped" + listOrRetire,
	Unlisted:   "messages are refused because the store is not listed" + listOrRetire,
	Overdue:    "the store is still suspended after the stated time; list its URL or a later time",
	NotPruning: pruningReason,

	OfList:     "the list of stores cannot be read; the log has the error",
	OfMessages: "messages are refused because their store is unknown; the log has the errors",
	OfRequests: "requests get 503 because ForRequest is failing; the log has the error",
	OfConnections: "the budget of connections is exhausted; raise stores.Config.Connections or " +
		"the server's limit",
}

func (t Trouble) problem(p Process) Problem {
	reason := cmp.Or(troubleReasons[t], "the store is "+string(t)+"; the log has the error")
	problem := Problem{Subject: "process " + p.Name, Reason: reason, Command: "verify"}
	if t == Missing || t == Unlisted || t == Overdue || t == Stalled {
		problem.Command = "status"
	}
	problem.General = t != NotPruning
	return problem
}

// MissingStore returns the problem of a store that has left the list, if no process reports it.
func MissingStore(name string) Problem {
	return Problem{
		Store: name, Subject: "store " + name, Reason: troubleReasons[Missing], Command: "status",
		General: true,
	}
}

// troubles returns a problem for each distinct trouble that running processes report.
func (s *Survey) troubles(of func(StoresReport) []Trouble) (all []Problem) {
	seen := map[Trouble]bool{"": true}
	for _, p := range s.Live() {
		for _, t := range of(p.Stores) {
			if !seen[t] {
				seen[t] = true
				all = append(all, t.problem(p))
			}
		}
	}
	return all
}

// ReportedProblems lists what the processes find wrong with a store. They may have other
// credentials, routes or lists than the caller.
func (s *Survey) ReportedProblems(store string) []Problem {
	return s.troubles(func(r StoresReport) []Trouble { return []Trouble{r.Trouble[store]} })
}

// ServiceProblems is ProcessProblems for an overview of the listed stores. It names stores that are
// not among those, so it must not be shown to a reader who is limited to one tenant.
func (s *Survey) ServiceProblems(listed []string) (all []Problem) {
	others, waits := map[string]Trouble{}, map[string]time.Duration{}
	for _, p := range s.Live() {
		maps.Copy(others, p.Stores.Trouble)
		for _, consumer := range p.Stores.Refusing {
			if c := p.Consumers[consumer]; c != nil && c.Unstored > waitTimeout {
				waits[consumer] = max(waits[consumer], c.Unstored)
			}
		}
	}
	for _, name := range listed {
		delete(others, name)
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		for _, p := range s.ReportedProblems(name) {
			p.Store, p.Subject = name, "store "+name+": "+p.Subject
			all = append(all, p)
		}
	}
	for _, consumer := range slices.Sorted(maps.Keys(waits)) {
		all = append(all, Problem{
			Subject: "consumer " + consumer, Command: "verify", General: true,
			Reason: "refused messages wait with the broker for " + operation.Age(waits[consumer]) +
				"; other stores wait too once those messages fill the consumer's memory",
		})
	}
	return append(all, s.ProcessProblems()...)
}
