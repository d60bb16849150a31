package apachekafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// Connect is a Kafka Connect worker with Debezium, from the jars fetched by
// "scripts/testdeps.sh debezium".
type Connect struct {
	process Cluster // of one node, the worker
	url     string
}

// StartConnect starts a standalone worker on loopback, and waits until it accepts requests. It
// keeps offsets across a restart, but not connectors. Of cfg, only Optimise applies.
func (c *Cluster) StartConnect(ctx context.Context, cfg Config) (*Connect, error) {
	return c.startConnect(ctx, cfg, nil)
}

// StartExactlyOnceConnect is like StartConnect, for a distributed worker that writes in
// transactions. It keeps its offsets and connectors in the cluster.
func (c *Cluster) StartExactlyOnceConnect(ctx context.Context, cfg Config) (*Connect, error) {
	group := "connect-" + rand.Text()
	settings := map[string]string{
		"group.id":                    group,
		"exactly.once.source.support": "enabled",
		"offset.storage.partitions":   "1",
		"status.storage.partitions":   "1",
	}
	for _, store := range []string{"config", "offset", "status"} {
		settings[store+".storage.topic"] = group + "-" + store
		settings[store+".storage.replication.factor"] = "-1" // the brokers' default
	}
	return c.startConnect(ctx, cfg, settings)
}

// startConnect starts a standalone worker, unless there are settings for a distributed one.
func (c *Cluster) startConnect(
	ctx context.Context, cfg Config, distributed map[string]string,
) (*Connect, error) {
	java, err := javaCommand("debezium", cfg)
	if err != nil {
		return nil, err
	}
	address, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	dir, err := tempdir.New("outboxgen-connect-")
	if err != nil {
		return nil, err
	}
	n := &node{
		java: append(java, "-Xms64m"), // so that its memory reflects its needs
		main: "org.apache.kafka.connect.cli.ConnectDistributed", path: dir.Join("worker"),
	}
	w := &Connect{Cluster{nodes: []*node{n}, release: dir.Remove}, "http://" + address[0]}
	settings := map[string]string{
		"bootstrap.servers":        strings.Join(c.addresses, ","),
		"listeners":                w.url,
		"key.converter":            "org.apache.kafka.connect.json.JsonConverter",
		"value.converter":          "org.apache.kafka.connect.json.JsonConverter",
		"offset.flush.interval.ms": "500",
		"plugin.discovery":         "service_load", // scanning the jars takes seconds
	}
	if distributed == nil {
		n.main = "org.apache.kafka.connect.cli.ConnectStandalone"
		settings["offset.storage.file.filename"] = dir.Join("offsets")
	}
	maps.Copy(settings, distributed)
	if err = n.configure(settings); err == nil {
		err = w.Restart(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("apachekafka: %w", err), w.Close())
	}
	return w, nil
}

// Restart kills the worker if it is running, and starts it again.
func (w *Connect) Restart(ctx context.Context) error {
	w.process.Stop()
	if err := w.process.nodes[0].start(); err != nil {
		return err
	}
	return w.process.await(ctx, func(ctx context.Context) error {
		_, err := w.Call(ctx, "GET", "/health", nil)
		return err
	})
}

// Close kills the worker and deletes its offsets.
func (w *Connect) Close() error { return w.process.Close() }

// PID returns the worker's process id.
func (w *Connect) PID() int { return w.process.nodes[0].process.Pid }

// Log returns the end of the worker's log.
func (w *Connect) Log() string { return w.process.nodes[0].log() }

// Call sends a request to the REST API and returns the response. The config may be nil.
func (w *Connect) Call(
	ctx context.Context, method, path string, config map[string]string,
) (string, error) {
	var body []byte
	if config != nil {
		body, _ = json.Marshal(config) // strings always encode
	}
	r, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, body)
	}
	return string(body), err
}

// ConnectorConfig adds the database.* settings to a generated debezium.json.
func ConnectorConfig(generated []byte, databaseURL string) (config map[string]string, err error) {
	u, err := url.Parse(databaseURL)
	if err := errors.Join(err, json.Unmarshal(generated, &config)); err != nil {
		return nil, err
	}
	config["database.hostname"], config["database.port"] = u.Hostname(), u.Port()
	config["database.dbname"], config["database.user"] = u.Path[1:], u.User.Username()
	config["database.password"], _ = u.User.Password()
	return config, nil
}
