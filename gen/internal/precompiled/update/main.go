// Command update compiles the archives of package precompiled, and the packages of
// internal/runtime/store/tables, with the sqlc in tools/go.mod.
package main

import (
	"context"
	"log"
	"os"

	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/internal/precompiled"
	"github.com/outboxgen/outboxgen/gen/sqlc"
)

func main() {
	for _, engine := range dialect.Engines() {
		update("archives/"+engine+".txt", engine, precompiled.Build)
		update(precompiled.LibraryFile(engine), engine, precompiled.BuildLibrary)
	}
}

func update(
	file, engine string, build func(context.Context, sqlc.Command, string, []byte) ([]byte, error),
) {
	old, _ := os.ReadFile(file) // An unreadable file is rebuilt.
	data, err := build(context.Background(), precompiled.Pinned, engine, old)
	if err == nil {
		err = os.WriteFile(file, data, 0o644)
	}
	if err != nil {
		log.Fatalf("%s: %v", file, err)
	}
}
