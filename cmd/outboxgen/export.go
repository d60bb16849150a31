package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/exporter"
)

const exportHelp = `
Prints the events of the catalogue FILE (default outbox.yaml) as AsyncAPI 3, JSON Schema 2020-12 or
Markdown, or one event as Avro or Protobuf. To have generate write these documents and check verify
them, add the key export to the catalogue. With --services, markdown prints a graph of all listed
services and shows where personal data flows. --format applies only to errors, which are then
printed instead of the document.
`

func newExportCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export " + strings.Join(exportFormats(), "|") + " [FILE]",
		Short: "Print the events as AsyncAPI, JSON Schema, Markdown, Avro or Protobuf",
		Long:  exportHelp,
		Args:  atMost(2),
		ValidArgsFunction: completeFirst(func(context.Context) []string {
			return exportFormats()
		}),
	}
	event := cmd.Flags().String("event", "",
		"the `event` for avro or proto, such as order.placed@1")
	services := servicesFlag(cmd)
	c := newReader(env, cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		switch formats := exportFormats(); {
		case len(args) == 0 || !slices.Contains(formats, args[0]):
			return exitFailed, fmt.Errorf("specify a format: %s", strings.Join(formats, ", "))
		case *services != "" && args[0] != "markdown":
			return exitFailed, fmt.Errorf("--services applies to markdown, not to %s", args[0])
		case *event != "" && slices.Contains(catalogue.ExportFormats(), args[0]):
			return exitFailed, fmt.Errorf("--event applies to avro and proto, not to %s", args[0])
		}

		if code, err := c.loadServices(ctx, *services); code != exitOK {
			return code, err
		}
		if c.services != nil && !c.hasCatalogue(args[1:]) {
			return c.printOverview()
		}
		return c.withCatalogue(ctx, args[1:], func(p parsed) (int, error) {
			return p.export(ctx, args[0], *event)
		})
	})
}

func (p parsed) export(ctx context.Context, format, event string) (int, error) {
	if p.services != nil {
		p.services.AddOwn(p.catalogue, p.text)
		return p.printOverview()
	}
	if !slices.Contains(catalogue.ExportFormats(), format) {
		if locked, err := p.branch().Find(ctx, "", p.catalogue.Service); err == nil {
			p.catalogue.KeepRemoved(locked.Model.Definitions())
		}
		return failedIf(printSchema(p.env, p.catalogue, format, event))
	}

	document, err := exporter.Render(format, p.catalogue, p.text)
	if err == nil {
		_, err = p.env.Stdout.Write(document)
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
