package images

import (
	"context"
	"io"
	"net/netip"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
)

// OnLoopback publishes a container's port only on 127.0.0.1, at a number that Docker chooses. If
// the tests reach Docker's host at another address, as with a remote daemon or from inside a
// container, they could not connect to that port, so it keeps Docker's default binding.
func OnLoopback(ctx context.Context, port string) testcontainers.CustomizeRequestOption {
	bind := testcontainers.WithHostConfigModifier(func(config *container.HostConfig) {
		config.PortBindings = network.PortMap{
			network.MustParsePort(port): {{HostIP: netip.MustParseAddr("127.0.0.1")}},
		}
	})
	// The daemon is asked only when the option is applied, after Run has found that it answers.
	return func(request *testcontainers.GenericContainerRequest) error {
		if host := daemonHost(ctx); host != "localhost" && host != "127.0.0.1" {
			return nil
		}
		return bind(request)
	}
}

// daemonHost returns the host at which published ports are reached, or "" if it is unknown.
func daemonHost(ctx context.Context) string {
	provider, err := testcontainers.NewDockerProvider()
	if err != nil {
		return ""
	}
	defer provider.Close()
	host, _ := provider.DaemonHost(ctx)
	return host
}

// Log returns the end of a container's log, or the reason why it cannot be read.
func Log(ctr *testcontainers.DockerContainer) string {
	const tailBytes = 4000
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	logs, err := ctr.Logs(ctx)
	if err != nil {
		return err.Error()
	}
	defer logs.Close()
	text, _ := io.ReadAll(logs) // show what could be read
	return string(text[max(0, len(text)-tailBytes):])
}
