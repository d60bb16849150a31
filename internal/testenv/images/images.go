// Package images pulls container images for testcontainers, and fails quickly without Docker.
package images

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"
)

const (
	probeTimeout = 5 * time.Second
	pullTimeout  = 3 * time.Minute
)

// hush stops the library from logging its steps to standard error; its errors say what went wrong.
var hush = sync.OnceFunc(func() { tclog.SetDefault(tclog.NewNoopLogger()) })

// Prepare checks that a daemon answers and has the images, or can pull them.
func Prepare(ctx context.Context, image string) error {
	hush()
	probe, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	docker, err := testcontainers.NewDockerClientWithOpts(probe)
	if err != nil {
		return fmt.Errorf("no Docker daemon answers: %w", err)
	}
	defer docker.Close()
	if err := ensureImage(ctx, docker, image); err != nil {
		return err
	}
	if testcontainers.ReadConfig().RyukDisabled {
		return nil
	}
	//lint:ignore SA1019 what replaces it is internal to the library
	reaper := testcontainers.ReaperDefaultImage
	if err := ensureImage(ctx, docker, reaper); err != nil {
		return fmt.Errorf("the image that cleans up after containers is missing (set "+
			"TESTCONTAINERS_RYUK_DISABLED=true to do without): %w", err)
	}
	return nil
}

// ensureImage pulls a missing image, once: the library would retry for a quarter of an hour.
func ensureImage(ctx context.Context, docker *testcontainers.DockerClient, image string) error {
	if _, err := docker.ImageInspect(ctx, image); err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	pull, err := docker.ImagePull(ctx, image, client.ImagePullOptions{})
	if err == nil {
		err = pull.Wait(ctx)
	}
	if err != nil {
		return fmt.Errorf("image %s is not here and cannot be pulled: %w", image, err)
	}
	return nil
}
