//go:build servers

package postgresenv

import (
	"os"
	"os/exec"
	"testing"
)

// envWantShared makes the test binary check that its shared server has this URL. The check needs a
// process of its own, because each process chooses its shared server only once.
const envWantShared = "OUTBOXGEN_TEST_WANT_SHARED"

func TestAnotherBinaryUsesTheServerThatStartSharedNames(t *testing.T) {
	t.Parallel()
	if want := os.Getenv(envWantShared); want != "" {
		server := Shared(t)
		if server.admin.String() != want {
			t.Errorf("got %s, want the server of the first binary", server.Source)
		}
		// A Template copies databases only on a server that belongs to the tests.
		if isOwn := os.Getenv(envURL) == ""; server.Own() != isOwn {
			t.Errorf("Own returns %t, want %t", server.Own(), isOwn)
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

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(cmd.Environ(), setting, envWantShared+"="+server.admin.String(), "CI=true")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("the second binary: %v\n%s", err, out)
	}
}
