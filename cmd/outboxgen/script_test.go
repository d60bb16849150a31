package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"outboxgen": main})
}

// TestScripts runs testdata/script. Every script has a module of its own, and no sqlc.
func TestScripts(t *testing.T) {
	t.Parallel()
	runScripts(t, "script", prepare)
}

func runScripts(t *testing.T, dir string, setup func(*testscript.Env) error) {
	testscript.Run(t, testscript.Params{
		Dir:                 filepath.Join("testdata", dir),
		RequireUniqueNames:  true,
		RequireExplicitExec: true,
		Condition: func(name string) (bool, error) {
			if name == "root" {
				return os.Geteuid() == 0, nil
			}
			return false, fmt.Errorf("unknown condition %q", name)
		},
		Setup: setup,
		Cmds:  commandsOfScripts(),
	})
}

// prepare gives every script a go.mod and a PATH without sqlc.
func prepare(env *testscript.Env) error {
	// or each of the many processes ends with a second's sleep
	env.Setenv("GORACE", "atexit_sleep_ms=0")
	env.Setenv("GOPROXY", "off") // until a script publishes a module
	env.Setenv("HOME", "")       // so that the go command writes no telemetry
	env.Setenv("GOMODCACHE", filepath.Join(env.WorkDir, ".modules"))
	env.Setenv("GOCACHE", filepath.Join(env.WorkDir, ".cache", "go-build"))
	env.Setenv("GOTOOLCHAIN", "local")
	env.Setenv("XDG_CACHE_HOME", filepath.Join(env.WorkDir, ".cache"))
	env.Setenv("PATH", strings.Join(withoutSQLC(filepath.SplitList(env.Getenv("PATH"))),
		string(filepath.ListSeparator)))
	runtime, err := filepath.Abs("../../runtime")
	if err != nil {
		return err
	}
	env.Setenv("RUNTIME", runtime)
	// a search upwards ends here
	if err := os.Mkdir(filepath.Join(env.WorkDir, ".git"), 0o755); err != nil {
		return err
	}
	goMod := filepath.Join(env.WorkDir, "go.mod")
	if _, err := os.Stat(goMod); err != nil {
		return os.WriteFile(goMod, []byte("module github.com/acme/orders\n\ngo 1.27.0\n"), 0o600)
	}
	return nil
}

func withoutSQLC(path []string) []string {
	return slices.DeleteFunc(path, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "sqlc"))
		return err == nil
	})
}
