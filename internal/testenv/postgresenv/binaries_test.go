//go:build (linux || darwin || freebsd) && servers

package postgresenv

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// fakePostgres creates an installation whose programs print their version, and fail otherwise.
func fakePostgres(t *testing.T, version string) string {
	t.Helper()
	bin := t.TempDir()
	openUp(t, bin)
	for _, program := range []string{"initdb", "postgres"} {
		script := "#!/bin/sh\necho '" + program + " (PostgreSQL) " + version +
			"'\n[ \"$*\" = --version ]\n"
		if err := os.WriteFile(filepath.Join(bin, program), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return bin
}

func TestEveryInstallationThatRefusesSaysWhy(t *testing.T) {
	t.Parallel()
	old, other, broken := fakePostgres(t, "13.9"), fakePostgres(t, "15.2"), fakePostgres(t, "16.1")
	missing := filepath.Join(t.TempDir(), "none")
	for version, want := range map[string][]string{
		"": {
			old + ` is version "13", older than 14`, missing + "/initdb does not run",
			broken + "/initdb: exit status 1",
		},
		"16": {
			other + " is version 15, and " + envVersion + " asks for 16",
			broken + "/initdb: exit status 1",
		},
	} {
		_, err := startBinaries(t.Context(), Config{}, []string{old, missing, other, broken},
			version, "here")
		if err == nil {
			t.Fatal("a server out of nothing")
		}
		for _, text := range want {
			if !strings.Contains(err.Error(), text) {
				t.Errorf("version %q: error lacks %q:\n%v", version, text, err)
			}
		}
	}
}

func TestNoInstallationIsARefusal(t *testing.T) {
	t.Parallel()
	if _, err := startBinaries(t.Context(), Config{}, nil, "", "here"); err == nil ||
		!strings.Contains(err.Error(), "no initdb and postgres here") {
		t.Errorf("error %v, want one that says that there is none", err)
	}
}

func newTestDir(t *testing.T) (*workDir, *account) {
	t.Helper()
	owner, err := serverAccount()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := newWorkDir("", owner)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dir.remove(); err != nil {
			t.Error(err)
		}
	})
	return dir, owner
}

func TestServerThatEndsAtOnceShowsItsLog(t *testing.T) {
	t.Parallel()
	dir, owner := newTestDir(t)
	_, err := startInstance(t.Context(), Config{}, fakePostgres(t, "17.0"), dir, owner)
	if err == nil || !strings.Contains(err.Error(), "ended at once:\npostgres (PostgreSQL) 17.0") {
		t.Errorf("error %v, want the log of the server", err)
	}
}

func TestAnotherServerOnThePortIsNotTakenForTheOwn(t *testing.T) {
	t.Parallel()
	other := startPrivate(t, Config{})
	port, err := strconv.Atoi(other.admin.Port())
	if err != nil {
		t.Fatal(err)
	}
	bin := privateInstallations(t)[0]
	dir, owner := newTestDir(t)
	if err := initDatabase(t.Context(), bin, dir, owner); err != nil {
		t.Fatal(err)
	}
	inst, err := launch(Config{}, bin, dir, owner, port)
	if err != nil {
		t.Fatal(err)
	}
	defer inst.kill()
	if _, err := inst.awaitReady(t.Context(), other.admin, "test"); err == nil ||
		!strings.Contains(err.Error(), "ended at once") {
		t.Errorf("error %v, want one that says that the own server ended", err)
	}
}

func TestServerWhoseUserMayNotReadItRefuses(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root starts a server as another user")
	}
	bin := fakePostgres(t, "17.0")
	if err := os.Chmod(bin, 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := startBinaries(t.Context(), Config{}, []string{bin}, "", "here")
	if !errors.Is(err, os.ErrPermission) ||
		!strings.Contains(err.Error(), bin+"/initdb does not run as user") {
		t.Errorf("error %v, want one that names the program and the user", err)
	}
}
