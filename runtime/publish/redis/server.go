package outboxredis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// requestTimeout limits the sending of a request, and the wait for its reply.
const requestTimeout = 10 * time.Second

// server is a single server, a group of Sentinels or a Cluster. It connects on first use.
type server struct {
	// These return the current settings, whose secrets may have been rotated.
	address func() *address
	tls     func() *tls.Config // nil selects the default

	client   atomic.Pointer[client]
	timeouts atomic.Int64  // of reads and writes; see conn
	dials    atomic.Uint64 // the connections that were opened
}

type client struct {
	redis.UniversalClient
	address *address
	cluster *redis.ClusterClient // the same client, if it is for a Cluster
}

// primaryOf returns the client of the one server that has a stream.
func (c *client) primaryOf(ctx context.Context, stream string) (*redis.Client, error) {
	if c.cluster != nil {
		return c.cluster.MasterForKey(ctx, stream)
	}
	return c.UniversalClient.(*redis.Client), nil
}

// call runs request with the server's client. It returns as soon as ctx ends, which go-redis does
// not do, so request must share no memory with the caller.
func (s *server) call[T any](ctx context.Context, request func(*client) (T, error)) (T, error) {
	var result, zero T
	done := make(chan error, 1)
	go func() {
		c, err := s.connect(ctx)
		if err == nil {
			if result, err = request(c); isFailure(err) && ctx.Err() == nil {
				s.refresh(ctx, c)
			}
		}
		done <- err
	}()

	select {
	case <-ctx.Done():
		return zero, ctx.Err()
	case err := <-done:
		return result, withoutArguments(err)
	}
}

// refresh is called after a failure, which may mean that the URL or a Cluster's layout has changed.
func (s *server) refresh(ctx context.Context, c *client) {
	if s.address() != c.address && s.client.CompareAndSwap(c, nil) {
		_ = c.Close() // its other requests fail, and are retried
	} else if c.cluster != nil {
		c.cluster.ReloadState(ctx)
	}
}

// connect returns the client, and makes it if necessary.
func (s *server) connect(ctx context.Context) (*client, error) {
	if c := s.client.Load(); c != nil {
		return c, nil
	}

	c := &client{address: s.address()}
	mode, err := s.probeAll(ctx, c.address)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}

	options := s.options(c.address)
	options.IsClusterMode = mode == "cluster"
	c.UniversalClient = redis.NewUniversalClient(options)
	c.cluster, _ = c.UniversalClient.(*redis.ClusterClient)
	if !s.client.CompareAndSwap(nil, c) {
		_ = c.Close() // another caller has connected meanwhile
		return s.connect(ctx)
	}
	return c, nil
}

// probeAll returns the mode of the first host that answers. It asks all the URL's hosts at once,
// because a silent one would use up the caller's time.
func (s *server) probeAll(ctx context.Context, a *address) (_ string, err error) {
	modes, errs := make(chan string, len(a.SentinelAddrs)), make(chan error, len(a.SentinelAddrs))
	for _, host := range a.SentinelAddrs {
		go func() {
			if mode, err := s.probe(ctx, a, host); err != nil {
				errs <- err
			} else {
				modes <- mode
			}
		}()
	}
	for range a.SentinelAddrs {
		select {
		case mode := <-modes:
			return mode, nil
		case err = <-errs:
		}
	}
	return "", err
}

// probe returns a host's mode, and checks that it suits the URL.
func (s *server) probe(ctx context.Context, a *address, host string) (mode string, err error) {
	c := redis.NewClient(&redis.Options{
		Addr: host, Username: a.SentinelUsername, Password: a.SentinelPassword,
		Dialer: s.dial, Protocol: 2, ReadTimeout: requestTimeout, ContextTimeoutEnabled: true,
		MaxRetries: -1, DialerRetries: 1,
	})
	defer c.Close()
	hello := redis.NewMapStringInterfaceCmd(ctx, "hello", 2)
	if err := c.Process(ctx, hello); err != nil {
		return "", err
	}
	mode = fmt.Sprint(hello.Val()["mode"])
	version, _, _ := strings.Cut(fmt.Sprint(hello.Val()["version"]), ".")
	major, _ := strconv.Atoi(version)

	switch {
	case (mode == "sentinel") != (a.MasterName != ""):
		err = refusal("the URL needs master_name if its hosts are Sentinels, and only then")
	case mode == "sentinel":
		err = c.Do(ctx, "sentinel", "get-master-addr-by-name", a.MasterName).Err()
		if errors.Is(err, redis.Nil) {
			err = refusal("the Sentinels do not know the URL's master_name")
		}
	case major < 7:
		err = refusal("the server has version " + version + "; use Redis 7.0 or later")
	case mode != "cluster" && len(a.SentinelAddrs) > 1:
		err = refusal("the URL's option addr is only for Sentinels and Clusters")
	case mode == "cluster" && a.DB != 0:
		err = refusal("a Cluster has only database 0; remove the number from the URL")
	}
	return mode, err
}

func (s *server) options(a *address) *redis.UniversalOptions {
	return &redis.UniversalOptions{
		Addrs: a.SentinelAddrs, DB: a.DB, MasterName: a.MasterName,
		SentinelUsername: a.SentinelUsername, SentinelPassword: a.SentinelPassword,
		CredentialsProvider: func() (string, string) {
			current := s.address()
			return current.Username, current.Password
		},
		// The dialer does the TLS, but go-redis selects the port of a Cluster's node by this field.
		TLSConfig: a.TLSConfig,

		Dialer: s.dial, Protocol: 2, ReadTimeout: requestTimeout, ContextTimeoutEnabled: true,
		MaxRetries: -1, DialerRetries: 1, // the relay and the subscribers retry
		PoolSize: 1000, // at most, because each stream's reader blocks one connection
		// Pipelines get no pool of their own, because WAIT covers only its own connection's writes.
		PipelinePoolSize: -1,
		// A gateway may forget a connection that is idle for longer, without closing it.
		ConnMaxIdleTime: 30 * time.Second,
	}
}
