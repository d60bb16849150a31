// Command update compiles the archives of package precompiled, with the sqlc in tools/go.mod.
package main

import (
	"context"
	"log"
	"os"

	"github.com/outboxgen/outboxgen/gen/dialect"
	"github.com/outboxgen/outboxgen/gen/internal/precompiled"
)

func main() {
	for _, engine := range dialect.Engines() {
		file := "archives/" + engine + ".txt"
		old, _ := os.ReadFile(file) // An unreadable file is rebuilt.
		data, err := precompiled.Build(context.Background(), precompiled.Pinned, engine, old)
		if err == nil {
			err = os.WriteFile(file, data, 0o644)
		}
		if err != nil {
			log.Fatalf("%s: %v", file, err)
		}
	}
}
