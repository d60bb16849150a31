package scaffold

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/mod/semver"

	"github.com/outboxgen/outboxgen/gen/gomod"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/modules"
	"github.com/outboxgen/outboxgen/gen/output"
)

const (
	gooseModule  = "github.com/pressly/goose/v3"
	gooseVersion = "v3.30.2" // the version that the scaffolds are tested with

	sqliteModule  = "modernc.org/sqlite"
	sqliteSafe    = "v1.46.2" // the first without SQLite's WAL-reset bug
	sqliteVersion = "v1.64.0" // replaces an unsafe version, and is new enough for gooseVersion

	grpcModule   = "google.golang.org/grpc"
	grpcOfGoose  = "v1.85.0" // what gooseVersion requires
	grpcOfPubSub = "v1.86.0" // what the module runtime/publish/pubsub requires
	grpcOfOTLP   = "v1.86.0" // what the module runtime/observe/otel requires

	pubSubPackage = modules.Root + "/runtime/publish/pubsub"
	otlpPackage   = modules.Root + "/runtime/observe/otel/otlp"
)

// requirements compares what a scaffolded program imports with the versions that its module has.
// "go mod tidy" keeps a version that is too old for the program, and silently raises one that is
// too old for the program's dependencies.
type requirements struct {
	gomod.File
	files []output.Write
	// selected returns the module's build list, or nil if that is unknown.
	selected func() map[string]string
}

func requirementsOf(ctx context.Context, dir string, files []output.Write) requirements {
	selected := sync.OnceValue(func() map[string]string {
		return modules.BuildList(ctx, layout.ModuleRoot(dir))
	})
	return requirements{File: modules.Around(dir), files: files, selected: selected}
}

func (r requirements) imports(pkg string) bool {
	return slices.ContainsFunc(r.files,
		func(f output.Write) bool { return bytes.Contains(f.Data, []byte(`"`+pkg+`"`)) })
}

// versionOf returns the version of a dependency that the module has, or "" if none is known.
func (r requirements) versionOf(module string) string {
	return cmp.Or(r.selected()[module], r.Versions[module])
}

// needsVersion reports whether the program imports a module that "go mod tidy" would leave older
// than minimum. If the program imports the module but the team does not use it yet, needsVersion
// returns pinsNew.
func (r requirements) needsVersion(module, minimum string, pinsNew bool) bool {
	if !r.imports(module) {
		return false
	}
	if version := r.versionOf(module); version != "" {
		return semver.Compare(version, minimum) < 0
	}
	return pinsNew
}

// getsGoose reports whether the module must be told which goose to use. A module without goose
// would get the latest, which is harmless unless that raises the module's gRPC.
func (r requirements) getsGoose() bool {
	return r.needsVersion(gooseModule, gooseVersion, r.Versions[grpcModule] != "")
}

// getsSQLite is like getsGoose. A module without SQLite would get the one that its goose requires,
// which can be unsafe.
func (r requirements) getsSQLite() bool {
	hasGoose := r.getsGoose() || r.Versions[gooseModule] != ""
	return r.needsVersion(sqliteModule, sqliteSafe, hasGoose)
}

// upgrade returns the start of a command line that gets the versions that the program needs, or "".
func (r requirements) upgrade() string {
	var queries string
	if r.getsGoose() {
		queries += " " + r.query(gooseModule, gooseVersion)
	}
	if r.getsSQLite() {
		queries += " " + r.query(sqliteModule, sqliteVersion)
	}
	if queries == "" {
		return ""
	}
	return "go get" + queries + " && "
}

// query returns the argument of "go get" that upgrades a module to at least minimum. Naming that
// version would downgrade a newer module and everything that needs it, so query uses @upgrade if
// the module's current version is unknown.
func (r requirements) query(module, minimum string) string {
	if r.selected() == nil && r.Versions[module] == "" {
		return module + "@upgrade"
	}
	return module + "@" + minimum
}

// notes returns a line for each of the module's dependencies that changes for a reason that the
// team would not guess.
func (r requirements) notes() (text string) {
	if r.getsSQLite() && r.Versions[sqliteModule] != "" {
		text += fmt.Sprintf("note: the SQLite in %s %s can corrupt a file in WAL mode\n",
			sqliteModule, r.versionOf(sqliteModule))
	}

	grpc := r.Versions[grpcModule]
	raises := func(to string) bool { return grpc != "" && semver.Compare(grpc, to) < 0 }
	if r.imports(pubSubPackage) && raises(grpcOfPubSub) {
		text += fmt.Sprintf("note: Pub/Sub raises the module's gRPC from %s to %s or later\n",
			grpc, grpcOfPubSub)
		grpc = grpcOfPubSub // The advice below cannot avoid this much.
	}
	if r.getsGoose() && raises(grpcOfGoose) {
		text += fmt.Sprintf("note: goose raises the module's gRPC from %s to %s or later; to "+
			"avoid that, delete migrate.go and its uses, and apply the migrations as you do now\n",
			grpc, grpcOfGoose)
	}
	if r.imports(otlpPackage) && raises(grpcOfOTLP) {
		text += fmt.Sprintf("note: OTLP raises the module's gRPC from %s to %s or later; to avoid "+
			"that, delete the program and write it again with --telemetry prometheus or "+
			"--telemetry none\n", grpc, grpcOfOTLP)
	}
	return text
}
