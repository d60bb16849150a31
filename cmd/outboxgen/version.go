package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Version is the number of this release. Between releases, it is the next number with "-dev".
// scripts/release.sh reads this line.
const Version = "0.9.0-dev"

const versionHelp = `
Prints the versions of outboxgen, the catalogue language and the Go toolchain that built it.
`

func runVersion(_ context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "version", versionHelp)
	if _, err := f.parse(args, 0); err != nil {
		return exitFailed, err
	}
	version := Version
	// Without a tag, the module's version names the commit.
	if info, ok := debug.ReadBuildInfo(); ok &&
		strings.HasPrefix(info.Main.Version, "v") && info.Main.Version != "v"+Version {
		version += " (" + info.Main.Version + ")"
	}
	_, err := fmt.Fprintf(env.Stdout, "outboxgen %s, catalogue language %d, %s\n", version,
		catalogue.LanguageVersion, runtime.Version())
	return failedIf(err)
}
