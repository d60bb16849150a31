//go:build servers

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/executable"
	"github.com/rogpeppe/go-internal/testscript"
)

// TestServersScriptsWithSQLC runs testdata/sqlc. A script's $SQLC is the pinned sqlc; $NOSQLC fails
// and leaves a file named "called".
func TestServersScriptsWithSQLC(t *testing.T) {
	t.Parallel()
	sqlc := executable.SQLC(t, "../../tools")
	runScripts(t, "sqlc", func(env *testscript.Env) error {
		noSQLC := filepath.Join(env.WorkDir, ".nosqlc")
		env.Setenv("SQLC", sqlc)
		env.Setenv("NOSQLC", noSQLC)
		text := "#!/bin/sh\ntouch '" + filepath.Join(env.WorkDir, "called") +
			"'\necho 'sqlc must not be called' >&2\nexit 1\n"
		if err := os.WriteFile(noSQLC, []byte(text), 0o700); err != nil {
			return err
		}
		return prepare(env)
	})
}
