package main

import (
	"context"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

const schemaHelp = `
Prints the catalogue's JSON Schema, which editors use for completion and help. "outboxgen init"
writes it next to the catalogue and refers to it in the catalogue's first line. After upgrading
outboxgen, run:

  outboxgen schema > outbox.schema.json
`

func runSchema(_ context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "schema", schemaHelp)
	if _, err := f.parse(args, 0); err != nil {
		return exitFailed, err
	}
	_, err := env.Stdout.Write(catalogue.Schema())
	return failedIf(err)
}
