// Command eraser erases one person, and prints the number of rows and the seconds that it took. It
// uses only the API of the release against which erasure is measured, so that both can build it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/outboxgen/outboxgen/internal/fixtures/postgresql/personal/events"
	"github.com/outboxgen/outboxgen/runtime/erase"
)

func main() {
	url := flag.String("database", "", "the URL of a database with the fixture's tables")
	subject := flag.String("subject", "", "the person's id")
	dryRun := flag.Bool("dry-run", false, "only find the rows")
	flag.Parse()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, *url)
	if err != nil {
		log.Fatal(err)
	}
	began := time.Now()
	report, err := erase.Run(ctx, events.NewStore(pool),
		erase.Options{Subject: *subject, DryRun: *dryRun})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Total(), time.Since(began).Seconds())
}
