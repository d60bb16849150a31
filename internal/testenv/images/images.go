// Package images runs containers with testcontainers, and fails quickly without Docker.
package images

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"
)

const (
	probeTimeout = 5 * time.Second
	// runTimeout includes the pulls, which the library would retry for a quarter of an hour.
	runTimeout = 6 * time.Minute
)

// hush stops the library from logging its steps to standard error; its errors say what went wrong.
var hush = sync.OnceFunc(func() { tclog.SetDefault(tclog.NewNoopLogger()) })

// Run starts a container. The library pulls a missing image, so the user's mirror and login apply.
// As with testcontainers.Run, a container that comes with an error must still be terminated.
func Run(
	ctx context.Context, image string, options ...testcontainers.ContainerCustomizer,
) (*testcontainers.DockerContainer, error) {
	hush()
	if err := ping(ctx); err != nil {
		return nil, fmt.Errorf("no Docker daemon answers: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	ctr, err := testcontainers.Run(ctx, image, options...)
	if err != nil && strings.Contains(err.Error(), "reaper:") { // The library has no typed error.
		err = fmt.Errorf("%w (set TESTCONTAINERS_RYUK_DISABLED=true to do without the container "+
			"that cleans up)", err)
	}
	if err != nil {
		return ctr, fmt.Errorf("run the image %s: %w", image, err)
	}
	return ctr, nil
}

func ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	docker, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return err
	}
	defer docker.Close()

	_, err = docker.Ping(ctx, client.PingOptions{})
	return err
}
