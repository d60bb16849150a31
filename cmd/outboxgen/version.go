package main

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

// Version is the number of this release. Between releases, it is the next number with "-dev".
// scripts/release.sh reads this line.
const Version = "0.10.0-dev"

const versionHelp = `
Prints the versions of outboxgen, the catalogue language and the Go toolchain that built it.
`

func newVersionCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Long:  versionHelp,
		Args:  atMost(0),
	}

	return withAction(cmd, func(_ context.Context, _ []string) (int, error) {
		_, err := fmt.Fprintln(env.Stdout, describeVersion())
		return failedIf(err)
	})
}

func describeVersion() string {
	version := Version
	// Without a tag, the module's version names the commit.
	if info, ok := debug.ReadBuildInfo(); ok &&
		strings.HasPrefix(info.Main.Version, "v") && info.Main.Version != "v"+Version {
		version += " (" + info.Main.Version + ")"
	}
	return fmt.Sprintf("outboxgen %s, catalogue language %d, %s", version,
		catalogue.LanguageVersion, runtime.Version())
}
