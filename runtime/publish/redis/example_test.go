package outboxredis_test

import (
	"time"

	outboxredis "github.com/outboxgen/outboxgen/runtime/publish/redis"
)

// Variables such as REDIS_URL configure the connection. Here, an event counts as published once a
// replica has it, and stays in its stream for at least six hours. Pass the transport to
// service.Config.
func ExampleTransportFromEnv() {
	t := outboxredis.TransportFromEnv(outboxredis.TransportConfig{
		Replicas:  1,
		Retention: 6 * time.Hour,
	})
	defer t.Close()
}
