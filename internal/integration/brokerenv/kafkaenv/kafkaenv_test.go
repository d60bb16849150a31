//go:build servers

package kafkaenv_test

import (
	"net"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outboxgen/outboxgen/internal/integration/brokerenv/kafkaenv"
)

func connect(t *testing.T, addresses []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addresses...))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestRecordsSurviveARestartOnTheSamePorts(t *testing.T) {
	t.Parallel()
	server := kafkaenv.New(t, kfake.SeedTopics(1, "s"))
	addresses := server.Addresses()
	if err := connect(t, addresses).ProduceSync(t.Context(),
		&kgo.Record{Topic: "s", Value: []byte("1")}).FirstErr(); err != nil {
		t.Fatal(err)
	}

	server.Stop()
	server.Stop()
	if connect(t, addresses).Ping(t.Context()) == nil {
		t.Fatal("a stopped cluster takes connections")
	}

	for range 2 { // the second time, it is running
		if err := server.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	if got := server.Addresses(); !slices.Equal(got, addresses) {
		t.Errorf("addresses after the restart are %s, want %s", got, addresses)
	}
	fetches := connect(t, addresses, kgo.ConsumeTopics("s")).PollFetches(t.Context())
	if err := fetches.Err(); err != nil || fetches.NumRecords() != 1 {
		t.Errorf("%d records after the restart, want 1; error %v", fetches.NumRecords(), err)
	}
}

func TestRestartSaysThatAPortIsTaken(t *testing.T) {
	t.Parallel()
	server := kafkaenv.New(t)
	server.Stop()
	l, err := net.Listen("tcp", server.Addresses()[0])
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := server.Restart(); err == nil {
		t.Error("the cluster runs on a port that another program has")
	}
}

func TestCloseRemovesOnlyATemporaryDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server, err := kafkaenv.Start(kafkaenv.Config{DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("the caller's directory is gone: %v", err)
	}
}
