package organisation

import (
	"slices"

	"github.com/outboxgen/outboxgen/gen/exporter"
)

// Markdown returns a page with a graph of the services and tables of events and personal data.
func (o *Organisation) Markdown() []byte {
	x := o.index()
	var page exporter.Overview
	for _, d := range o.Unread {
		page.Unread = append(page.Unread, d.Message)
	}
	for _, s := range slices.Concat(x.services, o.applications) {
		page.Services = append(page.Services, s.Service)
	}
	drawn := map[subscription]bool{}
	for _, d := range x.published {
		flow := exporter.Flow{Catalogue: d.service.Catalogue, Event: d.Event}
		for _, s := range x.subscribers(d.service.model, d.TypeName()) {
			if s.reads(d.Topic) { // A stale import may read another topic.
				drawn[s] = true
				flow.Readers = append(flow.Readers, s.reader())
			}
		}
		page.Flows = append(page.Flows, flow)
	}
	// No listed service publishes the remaining events, so each is drawn as its reader declares it.
	flows := map[declaration]int{}
	for _, s := range slices.Concat(x.subscriptions, x.unmatched) {
		if drawn[s] {
			continue
		}
		if _, ok := flows[s.declaration]; !ok {
			flows[s.declaration] = len(page.Flows)
			page.Flows = append(page.Flows,
				exporter.Flow{Catalogue: s.service.Catalogue, Event: s.Event})
		}
		flow := &page.Flows[flows[s.declaration]]
		flow.Readers = append(flow.Readers, s.reader())
	}
	return page.Markdown()
}

func (s subscription) reader() exporter.Reader {
	return exporter.Reader{Service: s.service.Service, Name: s.name().String(), Event: s.Event}
}
