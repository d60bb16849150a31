package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// choice is a flag that takes one of several words. The first is the default.
type choice struct {
	value   string
	options []string
}

func newChoice(options ...string) *choice { return &choice{value: options[0], options: options} }

func (c *choice) String() string { return c.value }

func (c *choice) Type() string { return "string" }

func (c *choice) Set(s string) error {
	if !slices.Contains(c.options, s) {
		return fmt.Errorf("want one of %s", strings.Join(c.options, ", "))
	}
	c.value = s
	return nil
}

// fileFlag is a flag that refuses an empty value.
type fileFlag string

func (f *fileFlag) String() string { return string(*f) }

func (f *fileFlag) Type() string { return "string" }

func (f *fileFlag) Set(s string) error {
	if s == "" {
		return errors.New("specify a file")
	}
	*f = fileFlag(s)
	return nil
}

// servicesFlag declares --services. An empty value is refused, because an unset variable in CI
// would otherwise hide every other service.
func servicesFlag(cmd *cobra.Command) *string {
	file := new(string)
	cmd.Flags().Var((*fileFlag)(file), "services",
		"a `file` that lists your organisation's catalogues")
	return file
}

// warnOfEmptyBaseline reports --against "", which usually comes from an unset variable in CI.
func warnOfEmptyBaseline(cmd *cobra.Command) {
	if against := cmd.Flag("against"); against.Changed && against.Value.String() == "" {
		cmd.PrintErrln("outboxgen: warning: --against is empty, so changes that are already " +
			"generated are not checked")
	}
}

// atMost limits the arguments of a command. Unlike cobra's own check, it names the surplus one.
func atMost(limit int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) > limit {
			return fmt.Errorf("unexpected argument %q", args[limit])
		}
		return nil
	}
}

// explainSingleDash returns a clearer error than err if a long flag among args has only one dash,
// as the go command would accept.
func explainSingleDash(cmd *cobra.Command, args []string, err error) error {
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		if name, hasDash := strings.CutPrefix(flag, "-"); hasDash && cmd.Flag(name) != nil {
			return fmt.Errorf("%s needs two dashes: -%[1]s", flag)
		}
	}
	return err
}
