package main

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
)

const completionHelp = `
Prints a script that completes commands, flags, rules, events and imports in SHELL, which is bash,
zsh, fish or powershell. bash needs the package bash-completion, and zsh needs compinit. To install
the script:

  bash: echo 'source <(outboxgen completion bash)' >> ~/.bashrc
  zsh:  echo 'source <(outboxgen completion zsh)' >> ~/.zshrc
  fish: outboxgen completion fish > ~/.config/fish/completions/outboxgen.fish
`

func newCompletionCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:       "completion SHELL",
		Short:     "Print a shell completion script",
		Long:      completionHelp,
		Args:      atMost(1),
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
	}

	return withAction(cmd, func(_ context.Context, args []string) (int, error) {
		switch root := cmd.Root(); strings.Join(args, "") {
		case "bash":
			return failedIf(root.GenBashCompletionV2(env.Stdout, true))
		case "zsh":
			return failedIf(root.GenZshCompletion(env.Stdout))
		case "fish":
			return failedIf(root.GenFishCompletion(env.Stdout, true))
		case "powershell":
			return failedIf(root.GenPowerShellCompletionWithDesc(env.Stdout))
		}
		return exitFailed, errors.New("completion: specify a shell: bash, zsh, fish or powershell")
	})
}

// completer is the type of cobra's functions that complete an argument or a flag's value.
type completer = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective)

// completeFirst offers some words for a command's first argument, and files for the others.
func completeFirst(words func(context.Context) []string) completer {
	return func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return words(cmd.Context()), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeChoices offers the values of each flag that is a choice.
func completeChoices(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if c, ok := f.Value.(*choice); ok {
			values := cobra.FixedCompletions(c.options, cobra.ShellCompDirectiveNoFileComp)
			_ = cmd.RegisterFlagCompletionFunc(f.Name, values) // The flag exists, and is new.
		}
	})
}

func ruleIDs(context.Context) (ids []string) {
	for _, r := range diag.Rules() {
		ids = append(ids, r.ID)
	}
	return ids
}

func eventNames(ctx context.Context, env Env) []string {
	return matching(readNearest(ctx, env).EventNames(), eventName)
}

func importNames(ctx context.Context, env Env) []string {
	names := []string{"all"}
	if text := readNearest(ctx, env); text != nil {
		for _, i := range text.Imports {
			names = append(names, i.Name)
		}
	}
	return matching(names, importName)
}

// readNearest returns the catalogue that a command would read by default, or nil.
func readNearest(ctx context.Context, env Env) *catalogue.Text {
	s, err := newTextReader(env).open(ctx, nil, false)
	if err != nil {
		return nil
	}
	defer s.close()
	text, _ := s.read() // Completion has nowhere to show an error.
	return text
}

// These match the names that are safe to offer as completions. The catalogue has not been checked,
// so its names could contain shell syntax.
var (
	eventName  = regexp.MustCompile(`^` + snakeCase + `(\.` + snakeCase + `)+@[1-9][0-9]{0,3}$`)
	importName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
)

const snakeCase = `[a-z][a-z0-9]*(_[a-z0-9]+)*`

func matching(names []string, valid *regexp.Regexp) []string {
	return slices.DeleteFunc(names, func(name string) bool { return !valid.MatchString(name) })
}
