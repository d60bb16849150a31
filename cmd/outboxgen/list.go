package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/escape"
)

const listHelp = `
Lists the events, types and consumers of the catalogue FILE (by default outbox.yaml), with the events
of other services that consumers handle. With --format json, it prints all that others rely on.
`

func runList(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "list [FLAGS] [FILE]", listHelp)
	format := newChoice("text", "json")
	f.Var(format, "format", "the `format`: text or json")
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	c := &compile{env: env, format: newChoice("text")}
	s, err := c.open(ctx, args, false)
	if err != nil {
		return exitFailed, err
	}
	defer s.close()
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}
	parsed, list := text.Parse()
	if parsed == nil {
		return exitProblems, s.report(list, text.Files)
	}
	if format.value == "json" {
		enc := json.NewEncoder(escape.JSON(env.Stdout))
		enc.SetEscapeHTML(false)
		enc.SetIndent("", "  ")
		return failedIf(enc.Encode(lock.Normalise(parsed)))
	}
	return failedIf(writeList(env.Stdout, parsed))
}

// writeList prints a table for each kind of thing that there is.
func writeList(w io.Writer, c *catalogue.Catalogue) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(columns ...string) {
		fmt.Fprintln(out, strings.TrimRight(strings.Join(columns, "\t"), "\t"))
	}
	began := false
	table := func(n int, header ...string) {
		if n == 0 {
			return
		}
		if began {
			fmt.Fprintln(out)
		}
		began = true
		row(header...)
	}
	events := c.Events
	for _, i := range c.Imports {
		if i.Contract != nil {
			events = append(events[:len(events):len(events)], i.Contract.Events...)
		}
	}
	table(len(events), "EVENT", "TOPIC", "KEY", "")
	for _, e := range events {
		var key []string
		for _, f := range e.Key {
			key = append(key, f.Name)
		}
		row(e.Reference(), e.Topic, strings.Join(key, "."), firstLine(e.Doc))
	}
	table(len(c.Types), "TYPE", "IS", "")
	for _, t := range c.Types {
		row(t.Name, whatIs(t), firstLine(t.Doc))
	}
	table(len(c.Consumers), "CONSUMER", "HANDLES", "EMITS", "")
	for _, consumer := range c.Consumers {
		row(consumer.Name, references(consumer.Handles), references(consumer.Emits),
			firstLine(consumer.Doc))
	}
	return out.Flush()
}

func firstLine(doc string) string {
	line, _, _ := strings.Cut(doc, "\n")
	return escape.Line(line)
}

func whatIs(t *catalogue.Type) string {
	switch {
	case t.Enum != nil:
		return "enum"
	case t.Union != nil:
		return "union"
	case t.Scalar != "":
		return string(t.Scalar)
	default:
		return "struct"
	}
}

func references(events []*catalogue.Event) string {
	names := make([]string, len(events))
	for i, e := range events {
		names[i] = e.Reference()
	}
	return strings.Join(names, " ")
}
