package scaffold

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/outboxgen/outboxgen/gen/gomod"
)

func TestNotedVersionsAreThoseThatOurModulesRequire(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ dir, module, want string }{
		{"runtime/observe/otel", grpcModule, grpcOfOTLP},
		{"runtime/publish/pubsub", grpcModule, grpcOfPubSub},
		{"internal/integration", gooseModule, gooseVersion}, // which compiles the scaffolds
		{"internal/integration", sqliteModule, sqliteVersion},
	} {
		data, err := os.ReadFile(filepath.Join("../..", test.dir, "go.mod"))
		if err != nil {
			t.Fatal(err)
		}
		if got := gomod.Parse(data).Versions[test.module]; got != test.want {
			t.Errorf("%s requires %s %s, but init names %s", test.dir, test.module, got, test.want)
		}
	}
}
