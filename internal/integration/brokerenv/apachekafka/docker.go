package apachekafka

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"

	"github.com/outboxgen/outboxgen/internal/testenv/images"
)

const image = "apache/kafka:4.4.0" // the version in scripts/kafka.pom.xml

// startContainer starts one broker. It uses the same port inside and outside the container, since
// both clients and the broker itself connect to the advertised address.
func (c *Cluster) startContainer(ctx context.Context) error {
	addresses, err := freeAddresses(1)
	if err != nil {
		return err
	}
	host, port, _ := strings.Cut(addresses[0], ":")
	env := map[string]string{}
	for name, value := range settings(0, addresses[0], []string{"127.0.0.1:9093"}) {
		env["KAFKA_"+strings.ToUpper(strings.ReplaceAll(name, ".", "_"))] = value
	}
	env["KAFKA_LISTENERS"] = "PLAINTEXT://:" + port + ",CONTROLLER://127.0.0.1:9093"
	ctr, err := images.Run(ctx, image,
		testcontainers.WithEnv(env),
		testcontainers.WithExposedPorts(port+"/tcp"),
		testcontainers.WithHostConfigModifier(func(config *container.HostConfig) {
			config.PortBindings = network.PortMap{network.MustParsePort(port + "/tcp"): {
				{HostIP: netip.MustParseAddr(host), HostPort: port},
			}}
		}))
	remove := func() error {
		return testcontainers.TerminateContainer(ctr, testcontainers.StopTimeout(0))
	}
	if err != nil {
		return errors.Join(err, remove())
	}
	c.addresses, c.release = addresses, remove
	return nil
}
