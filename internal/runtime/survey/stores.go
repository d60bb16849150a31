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

// troubleProblems has the problem of each trouble, without its subject.
var troubleProblems = map[Trouble]struct {
	kind            Kind
	command, reason string
}{
	"down":   {StoreDown, "verify", "the store cannot be reached; the log has the error"},
	ReadOnly: {StoreReadOnly, "verify", "the store refuses writes"},
	Stalled: {StoreStalled, "status",
		"the store's handlers make no progress, as behind a lock, so its messages wait"},
	Missing: {StoreMissing, "status",
		"the store has left the list, so its work has stopped" + listOrRetire},
	Unlisted: {StoreUnlisted, "status",
		"messages are refused because the store is not listed" + listOrRetire},
	Overdue: {StoreOverdue, "status",
		"the store is still suspended after the stated time; list its URL or a later time"},
	NotPruning: {PruningFails, "verify", pruningReason},

	OfList: {StoreListFails, "verify", "the list of stores cannot be read; the log has the error"},
	OfMessages: {StoreUnknown, "verify",
		"messages are refused because their store is unknown; the log has the errors"},
	OfRequests: {StoreLookupFails, "verify",
		"requests get 503 because ForRequest is failing; the log has the error"},
	OfConnections: {ConnectionsLacking, "verify", "the budget of connections is exhausted; " +
		"raise stores.Config.Connections or the server's limit"},
}

func (t Trouble) problem(subject string) Problem {
	known := troubleProblems[t]
	return Problem{
		Kind: cmp.Or(known.kind, StoreNotReady), Subject: subject,
		Reason:  cmp.Or(known.reason, "the store is "+string(t)+"; the log has the error"),
		Command: cmp.Or(known.command, "verify"), General: t != NotPruning,
	}
}

// MissingStore returns the problem of a store that has left the list, if no process reports it.
func MissingStore(name string) Problem {
	p := Missing.problem("store " + name)
	p.Store = name
	return p
}

// troubles returns a problem for each distinct trouble that running processes report.
func (s *Survey) troubles(of func(StoresReport) []Trouble) (all []Problem) {
	seen := map[Trouble]bool{"": true}
	for _, p := range s.Live() {
		for _, t := range of(p.Stores) {
			if !seen[t] {
				seen[t] = true
				all = append(all, t.problem("process "+p.Name))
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
			Kind: RefusedMessages, Subject: "consumer " + consumer, Command: "verify",
			General: true,
			Reason: "refused messages wait with the broker for " + operation.Age(waits[consumer]) +
				"; other stores wait too once those messages fill the consumer's memory",
		})
	}
	return append(all, s.ProcessProblems()...)
}
