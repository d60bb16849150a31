package exporter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Overview describes the events that pass between several services.
type Overview struct {
	Services []string
	Flows    []Flow
	Unread   []string // the reason for each catalogue that is missing
}

// Flow is an event of a catalogue, with its consumers in all services.
type Flow struct {
	Catalogue *catalogue.Catalogue
	Event     *catalogue.Event
	Readers   []Reader
}

// Reader is a consumer of an event.
type Reader struct {
	Service string
	Name    string           // unique among all services
	Event   *catalogue.Event // as the consumer's service declares it
}

// personalFields returns the fields that the producer or any reader marks as pii.
func (f Flow) personalFields() []string {
	paths := PersonalFields(f.Event.Fields)
	for _, r := range f.Readers {
		paths = append(paths, PersonalFields(r.Event.Fields)...)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Markdown returns the overview as a page.
func (o Overview) Markdown() []byte {
	p := &page{}
	p.WriteString("# Services\n")
	if len(o.Unread) > 0 {
		p.WriteString("\n**This page is incomplete:**\n\n")
	}
	for _, reason := range o.Unread {
		p.WriteString("- " + inline(reason) + "\n")
	}
	for _, graph := range o.graphs() {
		fmt.Fprintf(p, "\n```mermaid\n%s\n```\n", graph)
	}
	p.WriteString("\nServices publish to topics (double border), which consumers (rounded) read. " +
		"A dotted line joins a consumer to its service. Thick arrows carry personal data.\n" +
		"\n## Events\n\n| Event | Producer | Topic | Handled by |\n| --- | --- | --- | --- |\n" +
		o.eventRows() + "\n## Personal data\n\n")
	if rows := o.personalRows(); rows == "" {
		p.WriteString("No event on this page has a pii field.\n")
	} else {
		p.WriteString("| Event | Producer | Topic | Fields | Handled by | Also on the topic |\n" +
			"| --- | --- | --- | --- | --- | --- |\n" + rows)
	}
	return p.Bytes()
}

func (o Overview) graphs() []string {
	const plain, personal, member = " --> ", " == pii ==> ", " -.- "
	var edges [][2]string
	arrows, isJoined := map[[2]string]string{}, map[string]bool{}
	join := func(from, arrow, to string) {
		edge := [2]string{from, to}
		edges = append(edges, edge)
		isJoined[from], isJoined[to] = true, true
		if arrows[edge] != personal {
			arrows[edge] = arrow
		}
	}
	for _, f := range o.Flows {
		arrow, topic := plain, shaped(topicShape, f.Event.Topic)
		if len(f.personalFields()) > 0 {
			arrow = personal
		}
		join(shaped(serviceShape, producer(f.Catalogue, f.Event)), arrow, topic)
		for _, r := range f.Readers {
			join(topic, arrow, shaped(consumerShape, r.Name))
			join(shaped(consumerShape, r.Name), member, shaped(serviceShape, r.Service))
		}
	}
	chart := newFlowchart()
	for _, name := range o.Services {
		if node := shaped(serviceShape, name); !isJoined[node] {
			chart.declare(node)
		}
	}
	for _, edge := range edges {
		chart.edge(edge[0], arrows[edge], edge[1])
	}
	return chart.parts()
}

// eventRows returns a table row for each event.
func (o Overview) eventRows() string {
	var b strings.Builder
	for _, f := range o.Flows {
		name := strings.TrimSuffix(f.Event.TypeName(), "@0") // AsyncAPI's messages have no version.
		if f.Event.Deprecated != "" {
			name += ", deprecated"
		}
		var readers []string
		for _, r := range f.Readers {
			readers = append(readers, r.Name)
		}
		slices.Sort(readers)
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", inline(name),
			inline(producer(f.Catalogue, f.Event)), inline(f.Event.Topic),
			inline(strings.Join(slices.Compact(readers), ", ")))
	}
	return b.String()
}

// personalRows returns a table row for each event with personal data. The row also names the
// topic's other consumers, because a broker may deliver events that a consumer then ignores.
func (o Overview) personalRows() string {
	onTopic := map[string]map[string]bool{}
	for _, f := range o.Flows {
		if onTopic[f.Event.Topic] == nil {
			onTopic[f.Event.Topic] = map[string]bool{}
		}
		for _, r := range f.Readers {
			onTopic[f.Event.Topic][r.Name] = true
		}
	}
	cell := func(names map[string]bool) string {
		return inline(strings.Join(slices.Sorted(maps.Keys(names)), ", "))
	}
	var b strings.Builder
	for _, f := range o.Flows {
		fields := f.personalFields()
		if len(fields) == 0 {
			continue
		}
		handlers, others := map[string]bool{}, maps.Clone(onTopic[f.Event.Topic])
		for _, r := range f.Readers {
			handlers[r.Name] = true
			delete(others, r.Name)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s |\n", inline(f.Event.TypeName()),
			inline(producer(f.Catalogue, f.Event)), inline(f.Event.Topic),
			inline(strings.Join(fields, ", ")), cell(handlers), cell(others))
	}
	return b.String()
}
