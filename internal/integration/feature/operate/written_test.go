//go:build servers

package operate_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/scaffold"
)

// cloudBrokers have a test of their own, because their clients are slow to compile.
var cloudBrokers = []string{"sqs", "pubsub"}

// TestWrittenProgramsCompile checks what outboxgen init --relay writes, for every engine and every
// broker, as if it stood in this module.
func TestWrittenProgramsCompile(t *testing.T) {
	isCloud := func(broker string) bool { return slices.Contains(cloudBrokers, broker) }
	compileWrittenPrograms(t, slices.DeleteFunc(slices.Clone(scaffold.Brokers), isCloud)...)
}

func compileWrittenPrograms(t *testing.T, brokers ...string) {
	t.Parallel()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	args := []string{"list", "-export", "-overlay", filepath.Join(t.TempDir(), "overlay.json")}
	for engine, example := range map[string]string{
		"postgresql": "postgresql/plain", "sqlite": "sqlite/plain", "jobs": "postgresql/payments",
		"mysql": "mysql/payments", "sql": "postgresql/databasesql",
	} {
		dir := filepath.Join("../../../fixtures", example)
		data, err := os.ReadFile(filepath.Join(dir, "outbox.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		text := catalogue.Read("outbox.yaml", data, os.DirFS(dir))
		s, err := scaffold.SettingsOf(text)
		if err != nil {
			t.Fatal(err)
		}
		s.Import = "github.com/outboxgen/outboxgen/internal/fixtures/" + example + "/events"
		var files []output.Write
		for _, broker := range brokers {
			program, err := s.Relay("written/"+engine+"/"+broker, broker)
			if err != nil {
				t.Fatal(err)
			}
			full, err := s.Program("consuming/"+engine+"/"+broker, broker, os.DirFS(dir), nil)
			if err != nil {
				t.Fatal(err)
			}
			files = append(append(files, program), full...)
		}
		s.Stores = true
		telemetry := map[string]string{"sqlite": "none", "mysql": "prometheus", "sql": "otlp"}
		s.Telemetry = telemetry[engine]
		several, err := s.Program("stores/"+engine, brokers[0], os.DirFS(dir), nil)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, several...)
		for _, program := range files {
			file := filepath.Join(t.TempDir(), "main.go")
			if err := os.WriteFile(file, program.Data, 0o600); err != nil {
				t.Fatal(err)
			}
			place, err := filepath.Abs(program.Path)
			if err != nil {
				t.Fatal(err)
			}
			overlay.Replace[place] = file
			args = append(args, "./"+filepath.Dir(program.Path))
		}
	}
	data, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(args[3], data, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
