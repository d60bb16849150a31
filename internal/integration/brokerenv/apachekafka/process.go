package apachekafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// node is a broker or Connect worker that runs as a local process.
type node struct {
	java []string // the command line up to the main class
	main string
	path string // of its data directory; its properties and log files add a suffix

	process *os.Process // nil after Kill
	exited  chan struct{}
}

func (c *Cluster) startProcesses(ctx context.Context, cfg Config) error {
	java, err := javaCommand("kafka", cfg)
	if err != nil {
		return err
	}
	brokers := max(1, cfg.Processes)
	addresses, err := freeAddresses(2 * brokers)
	if err != nil {
		return err
	}
	dir, err := tempdir.New("outboxgen-apachekafka-")
	if err != nil {
		return err
	}
	c.addresses, c.release = addresses[:brokers], dir.Remove
	clusterID := rand.Text()[:21] + "A" // 16 bytes in base64
	errs := make([]error, brokers)
	var starting sync.WaitGroup
	for id, address := range c.addresses {
		n := &node{java: java, main: "kafka.Kafka", path: dir.Join(fmt.Sprint("broker-", id))}
		c.nodes = append(c.nodes, n)
		properties := settings(id, address, addresses[brokers:])
		if cfg.Processes > 0 { // notice a killed broker quickly
			properties["broker.heartbeat.interval.ms"] = "500"
			properties["broker.session.timeout.ms"] = "4000"
		}
		for _, line := range cfg.Properties {
			name, value, _ := strings.Cut(line, "=")
			properties[name] = value
		}
		if cfg.adjust != nil {
			cfg.adjust(properties)
		}
		starting.Go(func() {
			errs[id] = n.format(ctx, clusterID, properties)
			if errs[id] == nil {
				errs[id] = n.start()
			}
		})
	}
	starting.Wait()
	return errors.Join(errs...)
}

// javaCommand finds Java, and the jars in .testdeps in or above the working directory.
func javaCommand(jars string, cfg Config) ([]string, error) {
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, ErrUnavailable
	}
	flags := []string{"-Xms128m", "-Xmx512m", "-XX:TieredStopAtLevel=1"}
	if cfg.Optimise {
		flags = []string{"-Xms1g", "-Xmx1g"}
	}
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		home := filepath.Join(dir, ".testdeps", jars)
		if _, err := os.Stat(filepath.Join(home, "PACKAGE")); err == nil {
			return slices.Concat([]string{
				java, "-XX:+UseSerialGC", "-XX:-UsePerfData",
				"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
				"-cp", filepath.Join(home, "libs", "*"),
			}, flags), nil
		}
	}
	return nil, errors.Join(ErrUnavailable, err)
}

func (n *node) configure(settings map[string]string) error {
	var text bytes.Buffer
	for name, value := range settings {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	return os.WriteFile(n.path+".properties", text.Bytes(), 0o600)
}

// format writes the node's properties and initialises its data directory.
func (n *node) format(ctx context.Context, clusterID string, settings map[string]string) error {
	settings["log.dirs"] = filepath.ToSlash(n.path)
	if err := n.configure(settings); err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, n.java[0], slices.Concat(n.java[1:], []string{
		"kafka.tools.StorageTool", "format", "-t", clusterID, "-c", n.path + ".properties",
	})...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("format the data directory: %w\n%s", err, out)
	}
	return nil
}

// tether runs its arguments, and kills them if descriptor 3 closes without a line. That happens
// when the test process dies, however it dies.
const tether = `(read -r line <&3 || kill -9 $$) & exec "$@"`

func (n *node) start() error {
	log, err := os.Create(n.path + ".log")
	if err != nil {
		return err
	}
	defer log.Close()
	theirs, ours, err := os.Pipe()
	if err != nil {
		return err
	}
	defer theirs.Close()
	cmd := exec.Command("sh", slices.Concat([]string{"-c", tether, "sh"}, n.java,
		[]string{n.main, n.path + ".properties"})...)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = log, log, []*os.File{theirs}
	if err := cmd.Start(); err != nil {
		return errors.Join(err, ours.Close())
	}
	n.process, n.exited = cmd.Process, make(chan struct{})
	go func() {
		defer close(n.exited)
		defer ours.Close()
		_ = cmd.Wait() // failure reports the log instead
		fmt.Fprintln(ours)
	}()
	return nil
}

func (n *node) log() string {
	log, _ := os.ReadFile(n.path + ".log")
	return string(log[max(0, len(log)-8000):])
}

// failure returns an error if the broker has exited without being killed.
func (n *node) failure() error {
	select {
	case <-n.exited:
		return fmt.Errorf("%s exited:\n%s", filepath.Base(n.path), n.log())
	default:
		return nil
	}
}

// DataDir returns the directory of a broker's logs. It needs Config.Processes.
func (c *Cluster) DataDir(id int) string { return c.nodes[id].path }

// Kill kills a broker by its ID, which is its index in Addresses. Kill, Stop and Restart need
// Config.Processes, and must not run concurrently with other methods.
func (c *Cluster) Kill(id int) {
	if n := c.nodes[id]; n.process != nil {
		_ = n.process.Kill() // fails only if it has already exited
		<-n.exited
		n.process, n.exited = nil, nil
	}
}

// Stop kills all brokers. Their data is kept.
func (c *Cluster) Stop() {
	for id := range c.nodes {
		c.Kill(id)
	}
}

// Restart starts the killed brokers, and waits until all replicas are in sync.
func (c *Cluster) Restart(ctx context.Context) error {
	for _, n := range c.nodes {
		if n.process == nil {
			if err := n.start(); err != nil {
				return err
			}
		}
	}
	return c.awaitBrokers(ctx)
}
