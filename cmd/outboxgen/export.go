package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/exporter"
)

const exportHelp = `
Prints the events of the catalogue FILE (default outbox.yaml) as AsyncAPI 3, JSON Schema 2020-12 or
Markdown, or one event as Avro or Protobuf. To have generate write these documents and check verify
them, add the key export to the catalogue. With --services, markdown prints a graph of all listed
services and shows where personal data flows.
`

func runExport(ctx context.Context, args []string, env Env) (int, error) {
	formats := exportFormats()
	f := newFlags(env, "export "+strings.Join(formats, "|")+" [FILE]", exportHelp)
	event := f.String("event", "", "the `event` for avro or proto, such as order.placed@1")
	services := f.services()
	args, err := f.parse(args, 2)
	if err != nil {
		return exitFailed, err
	}
	if len(args) == 0 || !slices.Contains(formats, args[0]) {
		return exitFailed, fmt.Errorf("specify a format: %s", strings.Join(formats, ", "))
	}
	if *services != "" && args[0] != "markdown" {
		return exitFailed, fmt.Errorf("--services applies to markdown, not to %s", args[0])
	}
	if *event != "" && slices.Contains(catalogue.ExportFormats(), args[0]) {
		return exitFailed, fmt.Errorf("--event applies to avro and proto, not to %s", args[0])
	}
	c := &compile{env: env, format: newChoice("text")}
	if code, err := c.loadServices(ctx, *services); code != exitOK {
		return code, err
	}
	if c.services != nil && !c.hasCatalogue(args[1:]) {
		return c.printOverview()
	}
	s, err := c.open(ctx, args[1:], false)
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
	if c.services != nil {
		c.services.AddOwn(parsed, text)
		return c.printOverview()
	}
	if !slices.Contains(catalogue.ExportFormats(), args[0]) {
		if locked, err := s.branch().Find(ctx, "", parsed.Service); err == nil {
			parsed.KeepRemoved(locked.Model.Definitions())
		}
		return failedIf(printSchema(env, parsed, args[0], *event))
	}
	document, err := exporter.Render(args[0], parsed, text)
	if err == nil {
		_, err = env.Stdout.Write(document)
	}
	return failedIf(err)
}

func exportFormats() []string { return append(catalogue.ExportFormats(), "avro", "proto") }

// printSchema prints the schema of the named event, or else of the only event in a format.
func printSchema(env Env, c *catalogue.Catalogue, format, name string) error {
	events := slices.DeleteFunc(slices.Clone(c.Events), func(e *catalogue.Event) bool {
		return !e.ExportsAs(format) || name != "" && name != e.TypeName()
	})
	if len(events) == 0 && name != "" {
		return fmt.Errorf("the service has no event %q with a schema in the format %s; "+
			"check the event's name, and the codec of its topic", name, format)
	}
	if len(events) != 1 {
		return fmt.Errorf("%d events match; use --event to name one of the service's own events "+
			"whose topic has that codec", len(events))
	}
	text, err := events[0].SchemaText()
	if err == nil {
		_, err = fmt.Fprint(env.Stdout, text)
	}
	return err
}
