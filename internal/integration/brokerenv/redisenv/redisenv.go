// Package redisenv runs Redis or Valkey on loopback for tests and benchmarks, as a single server,
// with Sentinels or as a Cluster.
package redisenv

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
	"github.com/outboxgen/outboxgen/internal/testenv/tempdir"
)

// Build selects a server's program.
type Build string

const (
	// Redis is the redis-server package: 7.0 on Debian 12.
	Redis Build = "Redis"
	// Valkey is from scripts/testdeps.sh valkey.
	Valkey Build = "Valkey"
)

// Default returns the build that OUTBOXGEN_TEST_REDIS names, or else Redis.
func Default() Build { return cmp.Or(Build(os.Getenv("OUTBOXGEN_TEST_REDIS")), Redis) }

// ErrUnavailable reports that a build is not installed.
var ErrUnavailable = errors.New("the server is not installed; install the redis-server package " +
	"and run scripts/testdeps.sh valkey")

func (b Build) program() (string, error) {
	name := "redis-server"
	if b == Valkey {
		root, err := process.RepositoryRoot()
		if err != nil {
			return "", err
		}
		name = filepath.Join(root, ".testdeps", "valkey", "bin", "valkey-server")
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", ErrUnavailable
	}
	return path, nil
}

// patience limits each wait for a server.
const patience = 3 * time.Minute

// SurvivesKill is a setting with which a killed server keeps every write that it has acknowledged.
// By default, a server keeps such writes in its own memory while an earlier fsync is running. The
// value "always" would also work, but would make every request wait for a busy disk.
const SurvivesKill = "appendfsync no"

// Server is one process. Unless its settings say otherwise, it has an append-only file.
type Server struct {
	command []string
	dir     *tempdir.Dir
	port    int
	kill    func()
}

// New starts a server for one test. If the build is missing, the test is skipped, or fails in CI.
func New(t testing.TB, build Build, settings ...string) *Server {
	t.Helper()
	s, err := Start(t.Context(), build, settings...)
	if errors.Is(err, ErrUnavailable) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Start starts an empty server, which the caller closes. Each setting is a line of its
// configuration file. The server is a Sentinel if the first one starts with "sentinel".
func Start(ctx context.Context, build Build, settings ...string) (*Server, error) {
	program, err := build.program()
	if err != nil {
		return nil, err
	}
	s := &Server{command: []string{program, "server.conf"}, kill: func() {}}
	if s.port, err = process.FreePort(); err != nil {
		return nil, err
	}
	if s.dir, err = tempdir.New("outboxgen-redis-"); err != nil {
		return nil, err
	}

	text := fmt.Sprintf("bind 127.0.0.1\nport %d\n", s.port)
	if len(settings) > 0 && strings.HasPrefix(settings[0], "sentinel") {
		s.command = append(s.command, "--sentinel")
	} else {
		text += "save \"\"\nappendonly yes\nrepl-diskless-sync-delay 0\n"
	}
	text += strings.Join(settings, "\n") + "\n"
	if err = os.WriteFile(s.dir.Join("server.conf"), []byte(text), 0o600); err == nil {
		err = s.Restart(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Address returns the server's host and port.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.port) }

// URL returns the server's URL, without credentials.
func (s *Server) URL() string { return "redis://" + s.Address() }

// AppendOnlyDir returns the directory of the server's append-only files.
func (s *Server) AppendOnlyDir() string { return s.dir.Join("appendonlydir") }

// Kill kills the server and keeps its files.
func (s *Server) Kill() { s.kill() }

// Restart starts a killed server, and waits until it has loaded its data.
func (s *Server) Restart(ctx context.Context) error {
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Dir = s.dir.Join()
	exited, err := process.Start(cmd, s.dir.Join("log"), os.Kill)
	if err != nil {
		return err
	}
	s.kill = func() {
		_ = cmd.Process.Kill()
		<-exited
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		<-exited
		cancel()
	}()
	return s.await(ctx, "PING", "PONG", "NOAUTH")
}

// Close kills the server and deletes its files.
func (s *Server) Close() error {
	s.kill()
	return s.dir.Remove()
}

// await repeats a command until its reply contains one of the texts.
func (s *Server) await(ctx context.Context, command string, texts ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for tick := time.Tick(20 * time.Millisecond); ; {
		reply, err := s.ask(command)
		for _, text := range texts {
			if strings.Contains(reply, text) {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the reply to %s is %q (%v), want one of %q:\n%s",
				command, reply, err, texts, process.LogTail(s.dir.Join("log")))
		case <-tick:
		}
	}
}

// ask returns the reply to a command, which must be a status, an error or a string. It does without
// go-redis, so that the programs that use other brokers of this module need not require that.
func (s *Server) ask(command string) (string, error) {
	conn, err := net.Dial("tcp", s.Address())
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience)) // fails only if the write does
	if _, err := io.WriteString(conn, command+"\r\n"); err != nil {
		return "", err
	}

	replies := bufio.NewReader(conn)
	line, err := replies.ReadString('\n')
	length, isString := strings.CutPrefix(strings.TrimSpace(line), "$")
	if err != nil || !isString {
		return line, err
	}
	n, _ := strconv.ParseInt(length, 10, 64)
	text, err := io.ReadAll(io.LimitReader(replies, n))
	return string(text), err
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
