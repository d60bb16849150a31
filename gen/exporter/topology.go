package exporter

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

type topic struct {
	name   string
	events []*catalogue.Event
}

// byTopic groups events, in order of first appearance.
func byTopic(events []*catalogue.Event) (topics []topic) {
	index := map[string]int{}
	for _, e := range events {
		i, ok := index[e.Topic]
		if !ok {
			i, index[e.Topic] = len(topics), len(topics)
			topics = append(topics, topic{name: e.Topic})
		}
		topics[i].events = append(topics[i].events, e)
	}
	return topics
}

// allEvents returns the catalogue's events, followed by those that it imports.
func allEvents(c *catalogue.Catalogue) []*catalogue.Event {
	events := slices.Clone(c.Events)
	for _, i := range c.Imports {
		if i.Contract != nil {
			events = append(events, i.Contract.Events...)
		}
	}
	return events
}

// published returns the events that the service itself sends.
func published(c *catalogue.Catalogue) []*catalogue.Event {
	isExternal := func(e *catalogue.Event) bool { return e.External }
	return slices.DeleteFunc(slices.Clone(c.Events), isExternal)
}

func producer(c *catalogue.Catalogue, e *catalogue.Event) string {
	if e.External {
		return "another system"
	}
	if e.Import != nil {
		return e.Import.Contract.Service
	}
	return c.Service
}

// The Mermaid shapes of nodes.
const serviceShape, topicShape, consumerShape = `["%s"]`, `[["%s"]]`, `(["%s"])`

// By default, Mermaid refuses a graph with more than 500 edges or 50,000 characters.
const maxEdges, maxGraphBytes = 400, 40_000

// flowchart draws a Mermaid graph, in several parts if it exceeds Mermaid's limits. Node ids are
// numbered, since a name could be a keyword such as end.
type flowchart struct {
	finished []string
	drawn    map[string]bool

	// The current part.
	body  strings.Builder
	ids   map[string]string
	edges int
}

const chartNewline = "\n    "

func newFlowchart() *flowchart {
	return &flowchart{drawn: map[string]bool{}, ids: map[string]string{}}
}

// shaped returns the text of a node.
func shaped(shape, name string) string { return fmt.Sprintf(shape, mermaidText(name)) }

// declare adds a node to the current part if necessary, and returns the node's id.
func (f *flowchart) declare(node string) string {
	if f.ids[node] == "" {
		f.ids[node] = fmt.Sprint("n", len(f.ids))
		f.body.WriteString(chartNewline + f.ids[node] + node)
	}
	return f.ids[node]
}

func (f *flowchart) edge(from, arrow, to string) {
	if f.drawn[from+arrow+to] {
		return
	}
	if f.edges == maxEdges || f.body.Len() > maxGraphBytes {
		f.finished, f.ids, f.edges = f.parts(), map[string]string{}, 0
		f.body.Reset()
	}
	f.drawn[from+arrow+to] = true
	f.edges++
	fromID := f.declare(from)
	toID := f.declare(to)
	f.body.WriteString(chartNewline + fromID + arrow + toID)
}

func (f *flowchart) parts() []string { return append(f.finished, "flowchart LR"+f.body.String()) }

// graphs returns the flowchart of a catalogue's services, topics and consumers.
func graphs(c *catalogue.Catalogue) []string {
	chart := newFlowchart()
	chart.declare(shaped(serviceShape, c.Service))
	for _, e := range allEvents(c) {
		chart.edge(shaped(serviceShape, producer(c, e)), " --> ", shaped(topicShape, e.Topic))
	}
	for _, consumer := range c.Consumers {
		self := shaped(consumerShape, consumer.Name)
		chart.declare(self)
		for _, e := range consumer.Received() {
			chart.edge(shaped(topicShape, e.Topic), " --> ", self)
		}
		for _, e := range consumer.Emits {
			chart.edge(self, " -.-> ", shaped(topicShape, e.Topic))
		}
	}
	return chart.parts()
}

// mermaidText writes punctuation that Mermaid could interpret as entity codes.
func mermaidText(s string) string {
	var b strings.Builder
	inWord := false
	for _, r := range s {
		isPlain := r == '_' && inWord || strings.ContainsRune("./- ", r)
		if inWord = unicode.IsLetter(r) || unicode.IsDigit(r); inWord || isPlain {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, "#%d;", r)
		}
	}
	return b.String()
}
