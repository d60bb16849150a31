package archtest

import (
	"slices"
	"strings"
	"testing"
)

// layers lists the runtime's packages from the bottom up, as docs/internals/architecture.md draws
// them. A package may import its own layer and those below. An entry also covers the packages in
// its directory, unless they have their own.
var layers = []struct{ name, packages string }{
	{"base", `payload metrics tracing health outbox/storage internal`},
	{"producer", `outbox inbox/inboxstore adapter binding cloudevents reconcile internal/incoming
		internal/presence internal/contract internal/delivery internal/meminbox store
		internal/runtime/store internal/declaration`},
	{"engines", `inbox jobs idempotency`},
	{"delivery", `subscribe transport publish internal/upper/pausing internal/broker/report
		internal/broker/codecs`},
	{"services and tools", `stores service operate console erase outboxtest jobs/jobstest
		idempotency/idempotencytest internal/upper login`},
}

// engineLayer is the index of the engines in layers.
const engineLayer = 2

// layerOf returns the index of a runtime package's layer, and the entry that covers the package.
func layerOf(t *testing.T, importPath string) (layer int, entry string) {
	t.Helper()
	for n, l := range layers {
		for name := range strings.FieldsSeq(l.packages) {
			covers := strings.HasPrefix(importPath+"/", root+"/runtime/"+name+"/")
			if covers && len(name) > len(entry) {
				layer, entry = n, name
			}
		}
	}
	if entry == "" {
		t.Fatalf("%s is in no layer; add it to the list", importPath)
	}
	return layer, entry
}

func outsideRuntime(importPath string) bool {
	return !strings.HasPrefix(importPath, root+"/runtime/")
}

func TestRuntimePackagesImportNoHigherLayer(t *testing.T) {
	const format = `{{.ImportPath}} {{join .Imports " "}}`
	for _, line := range goTool(t, "list", "-f", format, "./runtime/...") {
		packages := slices.DeleteFunc(strings.Fields(line), outsideRuntime)
		own, from := layerOf(t, packages[0])
		for _, imported := range packages[1:] {
			switch other, to := layerOf(t, imported); {
			case other > own:
				t.Errorf("%s (%s) imports %s (%s)",
					packages[0], layers[own].name, imported, layers[other].name)
			case from == to, from == "idempotency" && to == "jobs": // a job can finish a request
			case own == engineLayer && other == engineLayer:
				t.Errorf("the engine %s imports the engine %s", from, to)
			}
		}
	}
}
