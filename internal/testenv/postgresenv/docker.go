package postgresenv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os/exec"
	"time"

	"github.com/testcontainers/testcontainers-go"

	"github.com/outboxgen/outboxgen/internal/testenv/images"
	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

const (
	defaultImage = "postgres:18-alpine"

	postgresPort = "5432/tcp"

	attemptTimeout = 2 * time.Second // to connect to one address
)

// imageFor returns the image that the environment asks for: one by name, a version of the official
// one, or the default.
func imageFor(name, version string) string {
	switch {
	case name != "":
		return name
	case version != "":
		return "postgres:" + version + "-alpine"
	}
	return defaultImage
}

// startDocker runs a container of the image. It fails within seconds if no daemon answers.
func startDocker(ctx context.Context, cfg Config, name, version string) (*Server, error) {
	image := imageFor(name, version)
	password := rand.Text()
	ctr, err := images.Run(ctx, image,
		testcontainers.WithEnv(map[string]string{"POSTGRES_PASSWORD": password}),
		testcontainers.WithExposedPorts(postgresPort), images.OnLoopback(ctx, postgresPort),
		testcontainers.WithCmd(append([]string{"postgres"}, commonSettings(cfg)...)...),
	)
	if err != nil {
		return nil, errors.Join(err, terminate(ctr))
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	server, err := awaitContainer(ctx, ctr, image, url.UserPassword(superuser, password))
	if err != nil {
		return nil, errors.Join(err, terminate(ctr))
	}
	return server, nil
}

// awaitContainer returns once the server in the container answers on the port that Docker gave it.
func awaitContainer(
	ctx context.Context, ctr *testcontainers.DockerContainer, image string, user *url.Userinfo,
) (*Server, error) {
	dog, err := watchContainer(ctr.GetContainerID())
	if err != nil {
		return nil, err
	}
	stop := func() error { return errors.Join(terminate(ctr), dog.Release()) }
	for {
		admin, source, err := connectContainer(ctx, ctr, image, user)
		if err == nil {
			return &Server{Source: source, admin: admin, stop: stop}, nil
		}
		if state, stateErr := ctr.State(ctx); stateErr == nil && !state.Running {
			return nil, errors.Join(fmt.Errorf("%s ended at once:\n%s", image, images.Log(ctr)),
				dog.Release())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("%s does not answer: %w\n%s", image, err,
				images.Log(ctr)), dog.Release())
		case <-time.After(pollInterval):
		}
	}
}

// connectContainer tries loopback, and then the address that the library takes for the daemon's,
// which is wrong if the tests run in a container that shares the host's network. The password tells
// the server apart from others.
func connectContainer(
	ctx context.Context, ctr *testcontainers.DockerContainer, image string, user *url.Userinfo,
) (*url.URL, string, error) {
	host, err := ctr.Host(ctx)
	if err != nil {
		return nil, "", err
	}
	port, err := ctr.MappedPort(ctx, postgresPort)
	if err != nil {
		return nil, "", err
	}
	var refusals []error
	for _, host := range []string{"127.0.0.1", host} {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		admin := &url.URL{
			Scheme:   "postgres",
			User:     user,
			Host:     net.JoinHostPort(host, port.Port()),
			Path:     "/postgres",
			RawQuery: "sslmode=disable",
		}
		source, err := describe(attempt, admin, "container of "+image)
		if err == nil {
			return admin, source, nil
		}
		refusals = append(refusals, err)
	}
	return nil, "", errors.Join(refusals...)
}

// terminate removes a container, which may be nil, without waiting for its connections to be
// closed.
func terminate(ctr *testcontainers.DockerContainer) error {
	if ctr == nil {
		return nil
	}
	return testcontainers.TerminateContainer(ctr, testcontainers.StopTimeout(0))
}

// watchContainer removes the container when this process is gone, if the reaper is disabled and the
// docker command is on PATH.
func watchContainer(id string) (*process.Watchdog, error) {
	docker, err := exec.LookPath("docker")
	if err != nil || !testcontainers.ReadConfig().RyukDisabled {
		return nil, nil // a nil watchdog watches nothing
	}
	return process.StartWatchdog(`"$1" rm --force --volumes "$2" >/dev/null 2>&1`, docker, id)
}
