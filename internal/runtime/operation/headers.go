package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/internal/runtime/declared"
	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
	"github.com/outboxgen/outboxgen/internal/runtime/store/parts"
	"github.com/outboxgen/outboxgen/runtime/jobs"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Propagated lists the headers that a catalogue propagates, sorted. They are not for personal data,
// so operators see and search them without a reveal. Any other header may hold anything.
type Propagated []string

// PropagatedBy returns the propagated headers of a generated store's catalogue.
func PropagatedBy(store *parts.Store) (names Propagated) {
	if handlers, ok := declared.Handlers(store); ok {
		for _, t := range handlers.Types {
			names = append(names, strings.Fields(t.Propagate)...)
		}
		for _, c := range handlers.Consumers {
			if c.Inbox != nil {
				names = append(names, c.Inbox.Config().Propagate...)
			}
		}
	}
	if store.Jobs != nil {
		for _, t := range jobs.TypesOf(store) {
			names = append(names, t.Propagate...)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// Among returns the propagated ones of a row's headers.
func (p Propagated) Among(headers map[string]string) map[string]string {
	found := map[string]string{}
	for _, name := range p {
		if value := headers[name]; value != "" {
			found[name] = value
		}
	}
	return found
}

// Parse reads a filter such as tenant=acme.
func (p Propagated) Parse(text string) (storage.Header, error) {
	name, value, _ := strings.Cut(text, "=")
	h := storage.Header{Name: strings.TrimSpace(name), Value: strings.TrimSpace(value)}
	switch {
	case len(p) == 0:
		return h, errors.New("the catalogue propagates no headers")
	case !slices.Contains(p, h.Name) || h.Value == "":
		return h, fmt.Errorf("expected NAME=VALUE, where NAME is one of %v", p)
	}
	return h, propagation.CheckHeader(h.Name, h.Value)
}
