//go:build servers

package apachekafka

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The test runs again in a child process, which starts a broker. The parent uses that broker by
// name and then kills the child.
func TestServersBrokerEndsWithItsProcess(t *testing.T) {
	const envChild = "APACHEKAFKA_TEST_CHILD"
	if os.Getenv(envChild) != "" {
		fmt.Println(New(t, 1).Addresses()[0])
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	_, err := javaCommand("kafka", Config{})
	require(t, err)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), envChild+"=1")
	_, err = child.StdinPipe()
	require(t, err)
	stdout, err := child.StdoutPipe()
	require(t, err)
	require(t, child.Start())
	output := bufio.NewReader(stdout)
	line, _ := output.ReadString('\n')
	address := strings.TrimSpace(line)
	if !strings.HasPrefix(address, "127.0.0.1:") {
		rest, _ := io.ReadAll(output)
		t.Fatalf("the child printed %s%s", line, rest)
	}

	t.Setenv(envBrokers, address)
	named, err := Start(t.Context(), Config{})
	require(t, err)
	defer named.Close()
	if got := named.Addresses()[0]; got != address {
		t.Errorf("address = %s, want the named broker %s", got, address)
	}
	require(t, named.CreateTopic(t.Context(), "orders", 2))

	require(t, child.Process.Kill())
	_ = child.Wait()
	deadline := time.Now().Add(timeout)
	for now := range time.Tick(50 * time.Millisecond) {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		require(t, conn.Close())
		if now.After(deadline) {
			t.Fatal("the broker outlived its process")
		}
	}
}
