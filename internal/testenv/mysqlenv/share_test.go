//go:build servers

package mysqlenv

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// envWantShared makes the test binary check that its shared server has this address. The check
// needs a process of its own, because each process chooses its shared server only once.
const envWantShared = "OUTBOXGEN_TEST_WANT_SHARED"

func TestAnotherBinaryUsesTheServerThatStartSharedNames(t *testing.T) {
	if want := os.Getenv(envWantShared); want != "" {
		if server := Shared(t, Default()); server.Addr() != want {
			t.Errorf("got %s at %s, want the server at %s", server.Source, server.Addr(), want)
		}
		return
	}

	server, setting, err := StartShared(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	if name, _, _ := strings.Cut(setting, "="); name == server.Flavour.variable() {
		t.Errorf("%s would also replace the servers that tests configure for themselves", name)
	}

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(cmd.Environ(), setting, envWantShared+"="+server.Addr(), "CI=true")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("the second binary: %v\n%s", err, out)
	}
}
