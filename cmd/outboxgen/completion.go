package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
)

const completionHelp = `
Prints a script that completes commands, flags, rules, events and imports in SHELL, which is bash,
zsh or fish. To install it:

  bash: echo 'source <(outboxgen completion bash)' >> ~/.bashrc
  zsh:  echo 'source <(outboxgen completion zsh)' >> ~/.zshrc
  fish: outboxgen completion fish > ~/.config/fish/completions/outboxgen.fish
`

// completionScripts holds the script for each shell. The scripts run "outboxgen complete" with the
// words of the command line, of which the last is the one being completed.
var completionScripts = map[string]string{
	"bash": `_outboxgen() {
	local line=${COMP_LINE:0:COMP_POINT} words begun IFS=$' \t\n'
	read -ra words <<<"$line"
	[[ $line == *[[:space:]] ]] && words+=("")
	begun=${words[${#words[@]}-1]}
	IFS=$'\n'
	COMPREPLY=($(outboxgen complete "${words[@]:1}" 2>/dev/null))
	# For bash, a word ends at the @ of an event, and only what follows is replaced.
	[[ $COMP_WORDBREAKS == *@* ]] && COMPREPLY=("${COMPREPLY[@]#"${begun%"${begun##*@}"}"}")
}
complete -o default -F _outboxgen outboxgen
`,
	"zsh": `_outboxgen() {
	local found
	found=("${(@f)$(outboxgen complete "${(@)words[2,CURRENT]}" 2>/dev/null)}")
	if [[ -n "$found" ]]; then compadd -a found; else _files; fi
}
(( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
compdef _outboxgen outboxgen
`,
	"fish": `function __outboxgen
	set -l words (commandline -opc) (commandline -ct)
	outboxgen complete $words[2..-1] 2>/dev/null
end
complete -c outboxgen -a '(__outboxgen)'
`,
}

func runCompletion(_ context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "completion SHELL", completionHelp)
	args, err := f.parse(args, 1)
	if err != nil {
		return exitFailed, err
	}
	if len(args) == 0 || completionScripts[args[0]] == "" {
		return exitFailed, errors.New("completion: specify a shell: bash, zsh or fish")
	}
	_, err = fmt.Fprint(env.Stdout, completionScripts[args[0]])
	return failedIf(err)
}

// complete prints the completions of the last word, one on each line. It prints nothing where a
// file is expected, so that the shell completes the file's name.
func complete(ctx context.Context, words []string, env Env) {
	if len(words) == 0 {
		return
	}
	begun := words[len(words)-1]
	var candidates []string
	switch {
	case len(words) == 1:
		candidates = append(commandNames(), "help")
	case strings.HasPrefix(begun, "-"):
		candidates = flagsOf(ctx, words[0])
	case len(words) == 2:
		candidates = argumentsOf(ctx, words[0], env)
	}
	for _, c := range candidates {
		if strings.HasPrefix(c, begun) {
			fmt.Fprintln(env.Stdout, c)
		}
	}
}

// argumentsOf returns the possible values of a command's first argument, or nil if that is a file.
func argumentsOf(ctx context.Context, command string, env Env) []string {
	switch command {
	case "help":
		return commandNames()
	case "completion":
		return keysOf(completionScripts)
	case "export":
		return exportFormats()
	case "explain":
		var rules []string
		for _, r := range diag.Rules() {
			rules = append(rules, r.ID)
		}
		return rules
	case "retire", "update":
		s, err := (&compile{env: env, format: newChoice("text")}).open(ctx, nil, false)
		if err != nil {
			return nil
		}
		defer s.close()
		text, err := s.read()
		if err != nil || command == "retire" {
			return matching(text.EventNames(), eventName)
		}
		names := []string{"all"}
		for _, i := range text.Imports {
			names = append(names, i.Name)
		}
		return matching(names, importName)
	}
	return nil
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

// flagsOf returns the flags of a command.
func flagsOf(ctx context.Context, command string) []string {
	c, ok := find(command)
	if !ok {
		return nil
	}
	flags := []string{"--help"}
	_, _ = c.run(ctx, []string{"--help"}, Env{
		Stdout: io.Discard, Stderr: io.Discard,
		visitFlag: func(f *flag.Flag) { flags = append(flags, "--"+f.Name) },
	})
	slices.Sort(flags)
	return flags
}
