package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

const schemaHelp = `
Prints the catalogue's JSON Schema, which editors use for completion and help. "outboxgen init"
writes it next to the catalogue and refers to it in the catalogue's first line. After upgrading
outboxgen, run:

  outboxgen schema > outbox.schema.json
`

func newSchemaCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "Print the catalogue's JSON Schema, for editors",
		Long:  schemaHelp,
		Args:  atMost(0),
	}

	return withAction(cmd, func(_ context.Context, _ []string) (int, error) {
		_, err := env.Stdout.Write(catalogue.Schema())
		return failedIf(err)
	})
}
