package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// rememberingSQLC calls sqlc once for each input: dozens of tests generate the same few packages,
// and each takes sqlc seconds of processor time. %[1]s is sqlc, %[2]s a directory for results.
const rememberingSQLC = `#!/bin/sh
set -e
case $1 in
version) exec basename '%[2]s' ;;
generate) ;;
*) exec '%[1]s' "$@" ;;
esac
dir=$(dirname "$3")
kept='%[2]s'/$(cat "$dir"/*.sql "$dir"/sqlc.yaml | cksum | tr ' ' -)
if [ ! -d "$kept" ]; then
	GOGC=800 '%[1]s' "$@"
	cp -R "$dir" "$kept.$$"
	mv "$kept.$$" "$kept"
fi
cp "$kept"/*.go "$dir"
`

// installSQLC writes a program sqlc into dir, which answers as the real one does, and returns its
// path.
func installSQLC(dir string) (string, error) {
	real, err := findSQLC()
	if err != nil {
		return "", err
	}
	plainSQLC = real
	version, err := exec.Command(real, "version").Output()
	if err != nil {
		return "", fmt.Errorf("%s version: %w", real, err)
	}
	// Like the build cache, the results outlive the run.
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = dir
	}
	name := strings.TrimSpace(string(version))
	results := filepath.Join(cache, "outboxgen", "test-sqlc", name)
	if err := os.MkdirAll(results, 0o700); err != nil {
		return "", err
	}
	program := filepath.Join(dir, "sqlc")
	return program, os.WriteFile(program, fmt.Appendf(nil, rememberingSQLC, real, results), 0o700)
}

// findSQLC builds sqlc, if the go command does not have it built already.
func findSQLC() (string, error) {
	tools, err := filepath.Abs("../../tools")
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "tool", "-n", "sqlc")
	cmd.Dir = tools
	cmd.Env = append(os.Environ(), "GOWORK=off")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go tool -n sqlc: %w\n%s", err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
