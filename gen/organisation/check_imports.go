package organisation

import (
	"cmp"
	"slices"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/lock"
)

// imported compares the copy of an import with the listed catalogue. The import's own location is
// not used, because it may be pinned to an old version.
func (k *checker) imported(s *service, i *catalogue.Import) {
	if i.Contract == nil {
		return
	}
	producer := k.services[i.Contract.Service]
	if producer == nil {
		k.advise(diag.New(diag.ServiceUnlisted, i.Pos,
			"%s imports %s, which is not among the catalogues that were read", s.Service,
			i.Contract.Service).WithHelp("add the service to the list, or correct its entry; if "+
			"the service was renamed, run outboxgen update %s", i.Name), s)
		return
	}
	changes, err := changesSinceCopy(i, producer)
	if err != nil {
		k.list.Add(diag.New(diag.ServiceUnread, i.Pos, "%s cannot be compared with %s: %v", i.Name,
			producer.Service, err))
	}
	if len(changes) == 0 {
		return
	}
	rule := diag.ImportBehind
	breaks := func(c compat.Change) bool {
		isFollowed := c.Rule == diag.TopicSame &&
			s.readsOn(i.Name+":"+c.Subject, producer.model.Events[c.Subject].Topic)
		return breaksImporter(c) && !isFollowed
	}
	if slices.ContainsFunc(changes, breaks) {
		rule = diag.ServicesAgree
	}
	k.report(diag.New(rule, i.Pos, "%s has a stale copy of %s: %s", s.Service, producer.Service,
		summary(changes)).
		WithHelp("in %s, raise any pinned version and run outboxgen update %s", s.Service, i.Name),
		s, producer)
}

// readsOn reports whether all the service's consumers of an event list topic in extra_topics.
func (s *service) readsOn(event, topic string) bool {
	for _, c := range s.model.Consumers {
		if slices.Contains(slices.Concat(c.Handles, c.Lifts), event) &&
			!slices.Contains(c.ExtraTopics, topic) {
			return false
		}
	}
	return true
}

// breaksImporter reports whether a service whose copy predates a change would miss or refuse
// messages.
func breaksImporter(c compat.Change) bool {
	return c.Breaking() &&
		(c.Breaks&compat.OldReaders != 0 || c.Rule == diag.TopicSame || c.Rule == diag.WireSame)
}

// changesSinceCopy returns the producer's changes to the imported declarations that still exist.
func changesSinceCopy(i *catalogue.Import, producer *service) ([]compat.Change, error) {
	events := slices.DeleteFunc(i.Used(), func(name string) bool {
		_, exists := producer.model.Events[name]
		_, isType := producer.model.Types[name]
		return !exists && !isType
	})
	if len(events) == 0 {
		return nil, nil
	}
	copied, copyErr := contract(i.Copy, events)
	current, err := contract(producer.text, events)
	if err := cmp.Or(copyErr, err); err != nil {
		return nil, err
	}
	changes := slices.DeleteFunc(compat.Compare(copied, current), func(c compat.Change) bool {
		return c.Rule == diag.SchemaRegisterFirst // Only the producer registers schemas.
	})
	// Apply the producer's exceptions. A breaking change that it has accepted must be able to
	// merge, since importers can update their copies only afterwards.
	compat.Accept(changes, producer.Exceptions, time.Now())
	return changes, nil
}

// contract returns the part of a catalogue that an import of some events copies.
func contract(text *catalogue.Text, events []string) (lock.Model, error) {
	data, problems := text.Cut(events)
	if data == nil {
		return lock.Model{}, firstError(problems)
	}
	c, problems := catalogue.ReadCopy(text.Name, data).Parse()
	if c == nil {
		return lock.Model{}, firstError(problems)
	}
	return lock.Normalise(c), nil
}
