package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/lock"
)

const listHelp = `
Lists the events, types, consumers, queues, jobs and endpoints of the catalogue FILE (default
outbox.yaml), and the imported events that it handles. With --format json, it prints the contract.
`

func newListCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [FLAGS] [FILE]",
		Short: "List the events, types and consumers",
		Long:  listHelp,
		Args:  atMost(1),
	}
	format := newChoice("text", "json")
	cmd.Flags().Var(format, "format", "the `format`: text or json")

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		return newTextReader(env).withCatalogue(ctx, args, func(p parsed) (int, error) {
			if format.value == "json" {
				enc := json.NewEncoder(escape.JSON(env.Stdout))
				enc.SetEscapeHTML(false)
				enc.SetIndent("", "  ")
				return failedIf(enc.Encode(lock.Normalise(p.catalogue)))
			}
			return failedIf(writeList(env.Stdout, p.catalogue))
		})
	})
}

// writeList prints a table for each kind of declaration that the catalogue has.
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
		row(e.Reference(), e.Topic, dotted(e.Key), firstLine(e.Doc))
	}
	types := slices.DeleteFunc(slices.Clone(c.Types),
		func(t *catalogue.Type) bool { return t.Role != "" })
	table(len(types), "TYPE", "IS", "")
	for _, t := range types {
		row(t.Name, whatIs(t), firstLine(t.Doc))
	}
	table(len(c.Consumers), "CONSUMER", "HANDLES", "EMITS", "")
	for _, consumer := range c.Consumers {
		row(consumer.Name, references(consumer.Handles),
			references(consumer.Emits, consumer.Enqueues...), firstLine(consumer.Doc))
	}
	listWork(c, table, row)
	return out.Flush()
}

// listWork prints the tables of queues, jobs, endpoints and reconciled events.
func listWork(c *catalogue.Catalogue, table func(int, ...string), row func(...string)) {
	number := func(n int, zero string) string {
		if n == 0 {
			return zero
		}
		return strconv.Itoa(n)
	}
	table(len(c.Queues), "QUEUE", "WORKERS", "LIMIT")
	for _, q := range c.Queues {
		row(q.Name, number(q.Workers, "default"), number(q.Limit, "none"), firstLine(q.Doc))
	}
	table(len(c.Jobs), "JOB", "QUEUE", "KEY", "SCHEDULE")
	for _, j := range c.Jobs {
		schedule := "-"
		if j.Schedule != nil {
			schedule = j.Schedule.Cron + " " + j.Schedule.Zone
		}
		row(j.TypeName(), j.Queue.Name, dotted(j.Key), schedule, firstLine(j.Doc))
	}
	table(len(c.Endpoints), "ENDPOINT", "ROUTE", "SCOPE", "TTL")
	for _, e := range c.Endpoints {
		row(e.Name, e.Method+" "+e.Path, e.Scope, e.TTL.String(), firstLine(e.Doc))
	}
	reconciled := slices.DeleteFunc(slices.Clone(c.Events),
		func(e *catalogue.Event) bool { return e.Reconcile == nil })
	table(len(reconciled), "RECONCILED", "TABLE", "WITHIN")
	for _, e := range reconciled {
		r := e.Reconcile
		row(e.TypeName(), strings.TrimPrefix(r.Schema+"."+r.Table, "."), r.Within.String())
	}
}

func dotted(path []*catalogue.Field) string {
	var names []string
	for _, f := range path {
		names = append(names, f.Name)
	}
	return strings.Join(names, ".")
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

func references(events []*catalogue.Event, jobs ...*catalogue.Job) string {
	names := make([]string, len(events))
	for i, e := range events {
		names[i] = e.Reference()
	}
	for _, j := range jobs {
		names = append(names, j.TypeName())
	}
	return strings.Join(names, " ")
}
