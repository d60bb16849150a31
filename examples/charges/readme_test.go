package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// start runs the service on a new database and returns its address.
func start(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	file, done := filepath.Join(t.TempDir(), "charges.db"), make(chan struct{})
	go func() {
		defer close(done)
		if err := run(t.Context(), listener, file); err != nil {
			t.Error(err)
			_ = listener.Close()
		}
	}()
	t.Cleanup(func() { <-done })
	return listener.Addr().String()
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
	cmd := exec.Command("sh", "-ec", strings.ReplaceAll(script, "127.0.0.1:8080", start(t)))
	cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1")
	got, err := cmd.CombinedOutput()
	if err != nil || want == "" || !regexp.MustCompile("^"+want+"$").Match(got) {
		t.Errorf("got error %v and\n%swant\n%s", err, got, want)
	}
}
