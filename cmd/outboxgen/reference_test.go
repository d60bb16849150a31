package main

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/outboxgen/outboxgen/internal/testutil/refdoc"
)

func TestCommandReferenceIsCurrent(t *testing.T) {
	commands := slices.DeleteFunc(slices.Clone(newRootCommand(Env{}).Commands()),
		func(c *cobra.Command) bool { return c.Name() == "help" })

	var section refdoc.Section
	var rows [][]string
	for i, c := range commands {
		group := c.GroupID
		if i > 0 && commands[i-1].GroupID == group {
			group = ""
		}
		link := fmt.Sprintf("[`%s`](#outboxgen-%[1]s)", c.Name())
		rows = append(rows, []string{group, link, refdoc.Prose(c.Short)})
	}
	section.Table(rows, "Group", "Command", "Purpose")
	section.Paragraph("The exit codes are:\n\n```text\n%s```", exitCodes)

	var flags refdoc.Flags
	for _, c := range commands {
		flags = append(flags, flagsOf(c))
	}
	section.SharedFlags(flags)

	for i, c := range commands {
		describeCommand(&section, c)
		section.CommandFlags(flags, i, "Flag", "Meaning", "Default")
	}
	section.Check(t, "../../docs/reference/cli.md", "generator commands")
}

// describeCommand converts a command's help to Markdown.
func describeCommand(section *refdoc.Section, c *cobra.Command) {
	section.Paragraph("### outboxgen %s", c.Name())
	section.Paragraph("```text\n%s\n```", c.UseLine())
	for paragraph := range strings.SplitSeq(c.Long, "\n\n") {
		if strings.Contains(paragraph, "  ") {
			section.Paragraph("```text\n%s\n```", paragraph)
		} else {
			section.Paragraph("%s", refdoc.Prose(paragraph))
		}
	}
}

// flagsOf returns a row for each of a command's flags.
func flagsOf(c *cobra.Command) (rows [][]string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		name, meaning, initial := refdoc.Flag(&flag.Flag{
			Name: cmp.Or(f.Shorthand, f.Name), Usage: f.Usage, DefValue: f.DefValue,
			Value: standardValue{f.Value},
		})
		rows = append(rows, []string{name, meaning, initial})
	})
	return rows
}

// standardValue tells package flag which of cobra's flags take no argument.
type standardValue struct{ pflag.Value }

func (v standardValue) IsBoolFlag() bool { return v.Type() == "bool" }
