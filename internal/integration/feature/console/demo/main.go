// Demo serves the web console for a shop with live traffic, on a temporary SQLite database. It
// accepts the flags of the ui command.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/runtime/binding"
	"github.com/outboxgen/outboxgen/runtime/console"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/service"
)

func main() {
	code, err := run()
	if err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

func run() (code int, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "outboxgen-demo-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	shop, err := sample.Open(ctx, "sqlite/payments", filepath.Join(dir, "shop.db"))
	if err != nil {
		return 0, err
	}
	defer shop.Close()
	if err := shop.PlaceStory(ctx); err != nil {
		return 0, err
	}
	traffic := make(chan error, 1)
	go func() {
		defer stop()
		traffic <- shop.Run(ctx)
	}()
	fmt.Println("A shop is taking orders, and a few of them fail. Stop it with Ctrl-C.")
	fmt.Println("Search for", sample.StoryKey, "to follow one order.")
	code = operate.Run(ctx, operate.Config{
		Service: service.Config{Store: shop.Store, Handlers: binding.Set{Types: sample.Types()}},
		Console: console.Config{Service: "shop/demo", Consumers: sample.Consumers},
	}, operate.Process{
		Args:   append([]string{"ui", "--write", "--reveal"}, os.Args[1:]...),
		Stdout: os.Stdout, Stderr: os.Stderr, User: "demo",
	})
	stop()
	return code, <-traffic
}
