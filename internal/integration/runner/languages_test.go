package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestLanguagesScriptRefusesOnlyOlderOrMissingPrograms(t *testing.T) {
	// Reading the script here lets go test see that a cached result is out of date.
	script, err := fs.ReadFile(repository, "scripts/languages.sh")
	must(t, err)

	for _, c := range []struct {
		name, program, answer string
		complaint             string // empty if the program is accepted
	}{
		{"later Java", "java", "echo openjdk 100.0.1 2020-01-01", ""},
		{"older Java", "java", "echo openjdk 24.0.2 2025-07-15", "has 24.0.2"},
		{"exact Maven", "mvn", "echo Apache Maven 3.10", ""},
		{"older Maven", "mvn", "echo Apache Maven 3.9.11; echo Java version: 25", "has 3.9.11"},
		{"older Python", "python3", "echo Python 3.14.2", "has 3.14.2"},
		{"older Node.js", "node", "echo v25.9.0", "has 25.9.0"},
		{"missing program", "node", "exit 127", "has none"},
		{"unknown program", "ruby", "echo 100", "unknown program ruby"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
			writeScript(t, filepath.Join(dir, c.program), c.answer)

			// An accepted program comes last, and must not hide the refusal of an earlier one.
			last := "java"
			if c.program == last {
				last = "node"
			}
			writeScript(t, filepath.Join(dir, last), "echo 100")

			out, err := exec.CommandContext(t.Context(),
				"bash", "-c", string(script), "languages.sh", c.program, last).CombinedOutput()
			if (err == nil) != (c.complaint == "") || !strings.Contains(string(out), c.complaint) {
				t.Errorf("got %q and the error %v, want the complaint %q", out, err, c.complaint)
			}
		})
	}
}
