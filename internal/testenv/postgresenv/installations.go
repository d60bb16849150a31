package postgresenv

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/outboxgen/outboxgen/internal/testenv/process"
)

// oldestMajor is the first PostgreSQL that outboxgen supports.
const oldestMajor = 14

// systemInstallations returns the directories of initdb and postgres on this machine: on PATH, and
// then where Debian, Red Hat and Homebrew put them, the newest first.
func systemInstallations() []string {
	var found []string
	if postgres, err := exec.LookPath("postgres"); err == nil {
		// Debian keeps the programs of a version together. Those on PATH may be links to some of
		// them.
		if resolved, err := filepath.EvalSymlinks(postgres); err == nil {
			postgres = resolved
		}
		found = append(found, filepath.Dir(postgres))
	}
	for _, pattern := range []string{
		"/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/opt/homebrew/opt/postgresql@*/bin",
	} {
		bins, _ := filepath.Glob(pattern) // the only error is a bad pattern
		for _, bin := range newestFirst(bins) {
			if !slices.Contains(found, bin) {
				found = append(found, bin)
			}
		}
	}
	return found
}

// testdepsInstallations returns those that scripts/testdeps.sh has installed in .testdeps at the
// top of the repository. It writes the file PACKAGE when a server is complete.
func testdepsInstallations() []string {
	root, err := process.RepositoryRoot()
	if err != nil {
		return nil
	}
	// The directory can be a link out of a clone that the server's user may not enter.
	dir, err := filepath.EvalSymlinks(filepath.Join(root, ".testdeps"))
	if err != nil {
		return nil
	}
	complete, _ := filepath.Glob(filepath.Join(dir, "pg*", "PACKAGE"))
	var found []string
	for _, file := range complete {
		found = append(found, filepath.Join(filepath.Dir(file), "bin"))
	}
	return newestFirst(found)
}

var lastNumber = regexp.MustCompile(`(\d+)\D*$`)

// newestFirst sorts directories by the number in their names.
func newestFirst(dirs []string) []string {
	number := func(dir string) int {
		n, _ := strconv.Atoi(lastNumber.FindString(strings.TrimSuffix(dir, "/bin")))
		return n
	}
	slices.SortStableFunc(dirs, func(a, b string) int { return number(b) - number(a) })
	return dirs
}

var versionNumber = regexp.MustCompile(`\d+`)

// checkVersion runs postgres --version as the user that will own the server, which also shows
// whether that user may run it. Want is a major version, or "" for any that is supported.
func checkVersion(bin string, owner *account, want string) error {
	for _, program := range []string{"initdb", "postgres"} {
		out, err := owner.command(filepath.Join(bin, program), "--version").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s does not run as %s: %w %s", filepath.Join(bin, program), owner,
				err, out)
		}
		major := versionNumber.FindString(string(out))
		if want != "" && major != want {
			return fmt.Errorf("%s is version %s, and %s asks for %s", bin, major, envVersion, want)
		}
		if n, _ := strconv.Atoi(major); n < oldestMajor {
			return fmt.Errorf("%s is version %q, older than %d", bin, major, oldestMajor)
		}
	}
	return nil
}
