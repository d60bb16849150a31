package pubsubenv

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// Emulator starts Google's emulator for one test, and returns its loopback address. The emulator
// is the component pubsub-emulator of the Google Cloud CLI, and needs Java. If it is missing, the
// test is skipped.
//
// Contrary to the service's documentation, version 0.8.20 delivers a negatively acknowledged
// message after the later messages of its key. A message whose deadline expires keeps its place.
func Emulator(t testing.TB) (address string) {
	t.Helper()
	jar := findEmulator()
	if jar == "" {
		t.Skip("Google's emulator is not installed; run gcloud components install pubsub-emulator")
	}
	port, err := process.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	// The gcloud command itself could look for credentials and a metadata server.
	cmd := exec.Command("java", "-jar", jar, "--host=127.0.0.1", fmt.Sprint("--port=", port))
	log := filepath.Join(t.TempDir(), "log")
	exited, err := process.Start(cmd, log, os.Kill)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-exited
	})
	address = fmt.Sprint("127.0.0.1:", port)
	for tick, limit := time.Tick(50*time.Millisecond), time.After(3*time.Minute); ; {
		select {
		case <-exited:
			t.Fatalf("the emulator exited:\n%s", process.LogTail(log))
		case <-limit:
			t.Fatalf("the emulator did not start:\n%s", process.LogTail(log))
		case <-tick:
		}
		if conn, err := net.Dial("tcp", address); err == nil {
			_ = conn.Close()
			return address
		}
	}
}

// findEmulator returns the emulator's jar in the installation of gcloud on the PATH, or "".
func findEmulator() string {
	gcloud, err := exec.LookPath("gcloud")
	if err == nil {
		gcloud, err = filepath.EvalSymlinks(gcloud)
	}
	jars, _ := filepath.Glob(filepath.Join(filepath.Dir(gcloud),
		"../platform/pubsub-emulator/lib/cloud-pubsub-emulator-*.jar"))
	if err != nil || len(jars) == 0 {
		return ""
	}
	return jars[len(jars)-1]
}
