package mysqlenv

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/testcontainers/testcontainers-go"

	"github.com/outboxgen/outboxgen/internal/testenv/images"
)

var imageOf = map[Flavour]string{MariaDB: "mariadb:10.11", MySQL: "mysql:9.6"}

func startContainer(ctx context.Context, cfg Config) (*Server, error) {
	const exposed = "3306/tcp"
	image := imageOf[cfg.Flavour]
	s := &Server{Flavour: cfg.Flavour, admin: newAdmin("root"), isDurable: cfg.Durable}
	ctr, err := images.Run(ctx, image,
		testcontainers.WithEnv(map[string]string{"MYSQL_ROOT_PASSWORD": s.admin.Passwd}),
		testcontainers.WithExposedPorts(exposed), images.OnLoopback(ctx, exposed),
		testcontainers.WithCmd(cfg.flags()...))
	s.release = sync.OnceValue(func() error {
		return testcontainers.TerminateContainer(ctr, testcontainers.StopTimeout(0))
	})
	if err == nil {
		// The image's first server, which initialises the data, does not listen on TCP.
		running, exited := context.WithCancel(ctx)
		defer exited()
		err = await(running, nil, func(ctx context.Context) error {
			if state, err := ctr.State(ctx); err == nil && !state.Running {
				exited()
				return fmt.Errorf("the container of %s exited:\n%s", image, images.Log(ctr))
			}
			host, hostErr := ctr.Host(ctx)
			port, err := ctr.MappedPort(ctx, exposed)
			if err = errors.Join(hostErr, err); err != nil {
				return err
			}
			// Host is wrong when the tests run in a container on the host's network.
			for _, host := range []string{"127.0.0.1", host} {
				s.admin.Addr = net.JoinHostPort(host, port.Port())
				if err = s.connect(ctx, "container of "+image); err == nil {
					break
				}
			}
			return err
		})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mysqlenv: %w", err), s.release())
	}
	return s, nil
}
