package operate

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/refdoc"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

func TestCommandReferenceIsCurrent(t *testing.T) {
	var section refdoc.Section
	var names []string
	var rows [][]string
	groups := map[string][]command{} // by the first word of their names
	for _, c := range commands {
		name, _, _ := strings.Cut(c.name, " ")
		if groups[name] == nil {
			names = append(names, name)
		}
		groups[name] = append(groups[name], c)
		link := fmt.Sprintf("[`%s`](#outbox-%s)", c.name, name)
		rows = append(rows, []string{link, refdoc.Prose(c.summary)})
	}
	section.Table(rows, "Command", "Purpose")

	common := newCall(Config{}, Process{}, command{})
	storeFlags(common)
	rows = nil
	common.flags.VisitAll(func(f *flag.Flag) {
		name, meaning, initial := refdoc.Flag(f)
		rows = append(rows, []string{name, meaning, initial})
	})
	section.Paragraph("Every command accepts `--json`. In a service with several stores, " +
		"the commands that inspect or change a store accept the other flags below.")
	section.Table(rows, "Flag", "Meaning", "Default")

	var flags refdoc.Flags
	for _, name := range names {
		flags = append(flags, flagsOf(t, groups[name]))
	}
	section.SharedFlags(flags)

	for i, name := range names {
		section.Paragraph("### outbox %s", name)
		describeGroup(t, &section, groups[name])
		section.CommandFlags(flags, i, "Flag", "Meaning", "Default", "Commands")
	}
	section.Check(t, "../../docs/reference/cli.md", "operator commands")
}

// callWithFlags returns a call on which the command has defined its flags.
func callWithFlags(t *testing.T, name string) *call {
	i := slices.IndexFunc(commands, func(c command) bool { return c.name == name })
	var config Config
	config.Service.Stores = new(stores.Config) // so that parse needs no store with jobs or an inbox
	c := newCall(config, Process{Args: []string{"--help"}, Stdout: io.Discard}, commands[i])
	if err := c.command.parse(c); !errors.Is(err, errHelp) {
		t.Fatalf("%s --help: %v", name, err)
	}
	return c
}

// runsService reports whether a command's flags are the service's settings.
func runsService(flags *flag.FlagSet) bool { return flags.Lookup("drain-timeout") != nil }

// describeGroup gives the synopses of related commands.
func describeGroup(t *testing.T, section *refdoc.Section, group []command) {
	var synopses []string
	for _, c := range group {
		synopses = append(synopses, strings.TrimSpace("outbox "+c.name+" [FLAGS] "+c.args))
	}
	section.Paragraph("```text\n%s\n```", strings.Join(synopses, "\n"))

	if runsService(callWithFlags(t, group[0].name).flags) {
		section.Paragraph("Its flags are the [service's settings](settings.md#the-service).")
	}
}

// flagsOf returns one table for related commands, because they share most of their flags.
func flagsOf(t *testing.T, group []command) (rows [][]string) {
	acceptedBy := map[[3]string][]string{}
	for _, c := range group {
		_, verb, _ := strings.Cut(c.name, " ")
		defined := callWithFlags(t, c.name).flags
		defined.VisitAll(func(f *flag.Flag) {
			onSettingsPage := runsService(defined) && isSetting(f)
			if !onSettingsPage && f.Name != "json" {
				name, meaning, initial := refdoc.Flag(f)
				cells := [3]string{name, meaning, initial}
				acceptedBy[cells] = append(acceptedBy[cells], refdoc.Code(verb))
			}
		})
	}

	for cells, verbs := range acceptedBy {
		if len(group) == 1 {
			verbs = nil
		} else if len(verbs) == len(group) {
			verbs = []string{"all"}
		}
		rows = append(rows, append(cells[:], strings.Join(verbs, ", ")))
	}
	slices.SortFunc(rows, slices.Compare)
	return rows
}
