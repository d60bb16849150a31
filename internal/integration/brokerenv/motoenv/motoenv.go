// Package motoenv runs moto, an emulator of SQS and SNS, on loopback. A proxy in front of it fails
// the test if a request breaks an AWS limit that moto ignores. The package does not use the SDK.
package motoenv

import (
	_ "embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// Region is the region that clients must use.
const Region = "us-east-1"

//go:embed server.py
var script string

// Server is a moto process, which any number of accounts can share.
type Server struct {
	address  string
	accounts atomic.Int64
}

// New starts a server for one test. If moto is missing, the test is skipped, or fails in CI.
func New(t testing.TB) *Server {
	t.Helper()
	root, err := process.RepositoryRoot()
	must(t, err)
	python, dir := filepath.Join(root, ".testdeps/moto/bin/python"), t.TempDir()
	if _, err := os.Stat(python); err != nil && os.Getenv("CI") == "" {
		t.Skip("moto is not installed; run scripts/testdeps.sh moto")
	}
	port, err := process.FreePort()
	must(t, err)
	cmd, log := exec.Command(python, "-I", "-c", script, fmt.Sprint(port)), dir+"/log"
	cmd.Env = []string{
		"HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=dummy", "AWS_SECRET_ACCESS_KEY=dummy",
	}
	exited, err := process.Start(cmd, log, os.Kill)
	must(t, err)
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-exited })
	s := &Server{address: fmt.Sprint("127.0.0.1:", port)}
	for tick, limit := time.Tick(50*time.Millisecond), time.After(2*time.Minute); ; {
		select {
		case <-exited:
			t.Fatalf("moto exited:\n%s", process.LogTail(log))
		case <-limit:
			t.Fatalf("moto did not start:\n%s", process.LogTail(log))
		case <-tick:
		}
		if conn, err := net.Dial("tcp", s.address); err == nil {
			must(t, conn.Close())
			return s
		}
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
