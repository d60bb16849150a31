//go:build servers

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestMain lets the test binary stand in for the README's "go run .".
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "-grpc-addr" {
		main()
		return
	}
	m.Run()
}

// start runs the service on a new database and returns its addresses.
func start(t *testing.T) (address, grpcAddress string) {
	listener, grpcListener := listen("127.0.0.1:0"), listen("127.0.0.1:0")
	file, done := filepath.Join(t.TempDir(), "charges.db"), make(chan struct{})
	go func() {
		defer close(done)
		if err := run(t.Context(), listener, grpcListener, file); err != nil {
			t.Error(err)
			_ = listener.Close()
		}
	}()
	t.Cleanup(func() { <-done })
	return listener.Addr().String(), grpcListener.Addr().String()
}

func TestREADMECommandsPrintTheirComments(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	var script, want string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllSubmatch(readme, -1) {
		script += string(block[1])
	}
	for line := range strings.Lines(script) {
		if output, ok := strings.CutPrefix(line, "# "); ok {
			want += strings.ReplaceAll(regexp.QuoteMeta(output), "…", ".*")
		}
	}
	address, grpcAddress := start(t)
	script = strings.ReplaceAll(script, "127.0.0.1:8080", address)
	script = strings.ReplaceAll(script, "go run .", `"$0" -grpc-addr `+grpcAddress)
	cmd := exec.Command("sh", "-ec", script, os.Args[0])
	cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1")
	got, err := cmd.CombinedOutput()
	if err != nil || want == "" || !regexp.MustCompile("^"+want+"$").Match(got) {
		t.Errorf("got error %v and\n%swant\n%s", err, got, want)
	}
}
