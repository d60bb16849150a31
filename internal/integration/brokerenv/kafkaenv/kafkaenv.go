// Package kafkaenv gives tests a Kafka cluster: kfake, which speaks Kafka's protocol inside the
// process, on free loopback ports. It can be stopped and restarted on the same ports, with its
// records and its groups, and it has faults on request ([kfake.Cluster.Fault]).
package kafkaenv

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// Config configures the cluster that [Start] starts. The zero value is ready to use.
type Config struct {
	// DataDir is the directory of the records, which is not removed at the end. Defaults to a
	// temporary directory, which [Server.Close] removes.
	DataDir string
	// Options are further options of the cluster, which has three brokers without them.
	Options []kfake.Opt
}

// Server is a Kafka cluster inside this process. Its methods may be called concurrently.
type Server struct {
	options []kfake.Opt
	temp    *tempdir.Dir // has the records, unless the caller named a directory

	mu        sync.Mutex
	addresses []string
	running   *kfake.Cluster // nil while stopped
}

// New returns a cluster of the test's own, which is closed when the test ends.
func New(t testing.TB, options ...kfake.Opt) *Server {
	t.Helper()
	s, err := Start(Config{Options: options})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Start starts a cluster, and returns once clients can connect.
func Start(cfg Config) (*Server, error) {
	s := &Server{}
	if cfg.DataDir == "" {
		temp, err := tempdir.New("outboxgen-kafka-")
		if err != nil {
			return nil, fmt.Errorf("kafkaenv: %w", err)
		}
		cfg.DataDir, s.temp = temp.Join("data"), temp
	}
	s.options = append([]kfake.Opt{kfake.DataDir(cfg.DataDir), kfake.ListenFn(listen)},
		cfg.Options...)
	if err := s.Restart(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Addresses is where clients connect: host and port of each broker. They stay the same when the
// cluster is restarted.
func (s *Server) Addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addresses
}

// Cluster is the running cluster, for faults, moved leaders and a look inside, or nil while it is
// stopped. A restart makes another one, without the faults.
func (s *Server) Cluster() *kfake.Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running
}

// Stop stops all brokers: their clients lose their connections and cannot connect again. Records
// and groups are kept.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		s.running.Close()
		for _, address := range s.addresses {
			process.AwaitRelease(address)
		}
		s.running = nil
	}
}

// Restart starts a stopped cluster on the same ports. It does nothing if the cluster is running.
func (s *Server) Restart() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		return nil
	}
	running, err := kfake.NewCluster(s.options...)
	if err != nil {
		return fmt.Errorf("kafkaenv: %w", err)
	}
	s.running = running
	if s.addresses == nil {
		s.addresses = running.ListenAddrs()
		s.options = append(s.options, kfake.Ports(ports(s.addresses)...))
	}
	return nil
}

// Close stops the cluster for good and removes its temporary directory.
func (s *Server) Close() error {
	s.Stop()
	if s.temp == nil {
		return nil
	}
	return s.temp.Remove()
}

// listen replaces port 0 with one that stays free while the cluster is stopped.
func listen(network, address string) (net.Listener, error) {
	if host, port, _ := net.SplitHostPort(address); port == "0" {
		free, err := process.FreePort()
		if err != nil {
			return nil, err
		}
		address = net.JoinHostPort(host, strconv.Itoa(free))
	}
	return net.Listen(network, address)
}

func ports(addresses []string) (all []int) {
	for _, address := range addresses {
		_, port, _ := net.SplitHostPort(address) // a listener's address is valid
		number, _ := strconv.Atoi(port)
		all = append(all, number)
	}
	return all
}
