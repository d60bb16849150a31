package outboxpubsub_test

import (
	"context"
	"fmt"
	"log"

	outboxpubsub "github.com/outboxgen/outboxgen/runtime/publish/pubsub"
	"github.com/outboxgen/outboxgen/runtime/transport"
)

// PUBSUB_PROJECT_ID selects the project, and PUBSUB_ENDPOINT the region.
// A service passes the transport to service.Config, which makes these calls for it.
func ExampleTransportFromEnv() {
	t := outboxpubsub.TransportFromEnv(outboxpubsub.TransportConfig{})
	defer t.Close()

	ctx := context.Background()
	topology := transport.Topology{Service: "shop", Topics: []string{"shop.orders"}}
	if err := t.Ensure(ctx, topology); err != nil {
		log.Fatal(err)
	}
	findings, err := t.Check(ctx, topology)
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range findings {
		fmt.Println(f.Severity, f)
	}
}
