package organisation

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/importer"
	"github.com/outboxgen/outboxgen/gen/lock"
)

var asyncAPIVersion = regexp.MustCompile(`\basyncapi["']?\s*:\s*["']?\d`)

// isAsyncAPI searches the bytes, because a document need not be in the catalogues' subset of YAML.
func isAsyncAPI(text *catalogue.Text) bool {
	root := text.Root()
	return (root == nil || root.Get("outboxgen") == nil) &&
		asyncAPIVersion.Match(text.Files[text.Name])
}

// readAsyncAPI converts an AsyncAPI document to a service with one consumer, which is named after
// the entry in the list of services. The consumer handles an external event for each message that
// the document receives. The event has the message's name, and a WireType only if the document
// states the exact type.
func readAsyncAPI(
	ctx context.Context, home string, entry catalogue.Listed, data []byte,
) (*service, error) {
	l := entry.From
	file := filepath.Join(home, filepath.FromSlash(l.File))
	if l.Module+l.Ref != "" { // Only the document itself has been fetched.
		dir, err := os.MkdirTemp("", "outboxgen-")
		if err != nil {
			return nil, err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		file = filepath.Join(dir, path.Base(l.File))
		if err := os.WriteFile(file, data, 0o600); err != nil {
			return nil, err
		}
	}
	title, receptions, err := importer.Receptions(ctx, file)
	if err != nil {
		return nil, err
	}
	consumer := &catalogue.Consumer{Name: escape.Line(entry.Name), Pos: entry.Pos}
	patterns := map[*catalogue.Event]*importer.Pattern{}
	for _, r := range receptions {
		e := &catalogue.Event{Name: r.Type, Topic: escape.Line(r.Topic), External: true}
		patterns[e] = r.Pattern
		if r.IsExact {
			e.WireType = r.Type
		}
		consumer.Handles = append(consumer.Handles, e)
	}
	return &service{patterns: patterns, Catalogue: &catalogue.Catalogue{
		Service: escape.Line(cmp.Or(title, entry.Name)), Consumers: []*catalogue.Consumer{consumer},
	}}, nil
}

// separators removes the differences between OrderPlaced, order_placed and order.placed.
var separators = strings.NewReplacer(".", "", "_", "", "-", "", " ", "", "@", "v")

func normalName(name string) string { return strings.ToLower(separators.Replace(name)) }

// covers reports whether the service would receive one of its events on a topic.
func (s *service) covers(e *catalogue.Event, topic string) bool {
	if pattern := s.patterns[e]; pattern != nil {
		return pattern.MatchString(topic)
	}
	return e.Topic == topic
}

// isNamed reports whether the message of an AsyncAPI subscription is named after the event e. The
// event's name, wire type and former names all count, with or without a version.
func (s subscription) isNamed(name string, e lock.Event) bool {
	own := normalName(s.Name)
	for _, name := range append([]string{name, cmp.Or(e.WireType, name)}, e.PreviousNames...) {
		unversioned, _, _ := strings.Cut(name, "@")
		if own == normalName(name) || own == normalName(unversioned) {
			return true
		}
	}
	return false
}

// description is a subscription of an AsyncAPI document.
type description struct {
	subscription
	isAnyEvent bool // the message can be any event of the topics
}

// addApplications indexes the subscriptions of AsyncAPI documents, after the published events.
func (x *index) addApplications(applications []*service) {
	for _, a := range applications {
		for _, e := range a.Consumers[0].Handles {
			s := subscription{declaration{e, a}, a.Consumers[0]}
			isPublished := slices.ContainsFunc(x.published, func(d declaration) bool {
				return a.covers(e, d.Topic) &&
					(e.Name == "" || s.isNamed(d.TypeName(), d.service.model.Events[d.TypeName()]))
			})
			if !isPublished {
				x.unmatched = append(x.unmatched, s)
			}
			x.described = append(x.described,
				description{s, e.Name == "" || !isPublished && e.WireType == ""})
		}
	}
}

// describedSubscribers returns the subscriptions of AsyncAPI documents to an event.
func (x *index) describedSubscribers(name string, e lock.Event) (all []subscription) {
	for _, d := range x.described {
		if d.service.covers(d.Event, e.Topic) && (d.isAnyEvent || d.isNamed(name, e)) {
			all = append(all, d.subscription)
		}
	}
	return all
}

// readsKnownTopic reports whether a subscription's address matches a topic of a listed catalogue.
func (x *index) readsKnownTopic(s subscription) bool {
	return slices.ContainsFunc(x.services, func(listed *service) bool {
		return s.readsTopicOf(listed.model)
	})
}

func (s subscription) readsTopicOf(m lock.Model) bool {
	for _, e := range m.Events {
		if s.service.covers(s.Event, e.Topic) {
			return true
		}
	}
	return false
}

// UnknownSubscriptions describes the subscriptions of AsyncAPI documents that match no topic of m
// or of a listed catalogue. Any event may reach them, for example through a queue's bindings.
func (o *Organisation) UnknownSubscriptions(m lock.Model) (all []string) {
	x := o.index()
	for _, s := range x.unmatched {
		text := fmt.Sprintf("%s receives from %s", s.name(), s.Topic)
		if !s.readsTopicOf(m) && !x.readsKnownTopic(s) && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

// applications warns of AsyncAPI documents whose subscriptions may be misunderstood.
func (k *checker) applications(all []*service, x *index) {
	for _, a := range all {
		if c := a.Consumers[0]; len(c.Handles) == 0 {
			k.advise(diag.New(diag.ServiceEventMissing, c.Pos, "%s receives no messages", c.Name).
				WithHelp("give it an operation with action: receive, or publish in AsyncAPI 2"), a)
		}
	}

	for _, s := range x.unmatched {
		if !x.readsKnownTopic(s) { // It may hide a consumer of any service.
			d := diag.New(diag.ServiceEventMissing, s.consumer.Pos,
				"%s receives %q on %s, which matches no listed topic", s.name(),
				cmp.Or(s.Name, "any message"), s.Topic).
				WithHelp("name the topic in the channel, unless another system publishes there")
			d.Severity = diag.Warning
			k.list.Add(d)
			continue
		}

		about := []*service{s.service}
		for topic, d := range k.byTopic {
			if s.service.covers(s.Event, topic) {
				about = append(about, d.service)
			}
		}
		k.advise(diag.New(diag.ServiceEventMissing, s.consumer.Pos,
			"%s receives %q on %s, which no listed catalogue publishes there", s.name(),
			cmp.Or(s.Name, "any message"), s.Topic).
			WithHelp("name the message after its event, unless another system publishes it"),
			about...)
	}
}
