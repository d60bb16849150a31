// Package operate is a command line for the operators of an outbox. A service links it with its
// generated store, so that the commands know the service's events:
//
//	func main() {
//		pool, err := pgxpool.New(context.Background(), os.Getenv("DATABASE_URL"))
//		if err != nil {
//			log.Fatal(err)
//		}
//		operate.Main(operate.Config{Store: events.NewStore(pool), Types: events.PayloadTypes()})
//	}
//
// The commands change nothing without --write, and record who has changed what, and why.
package operate

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"os/user"
	"strings"
	"syscall"

	"github.com/outboxgen/outboxgen/runtime/outbox"
	"github.com/outboxgen/outboxgen/runtime/outbox/storage"
)

// Store is what generated stores implement.
type Store interface {
	storage.Store
	storage.Operator
}

// Config says what the commands work on.
type Config struct {
	Store Store
	// Types describes the service's events: the result of PayloadTypes of the generated package.
	Types []outbox.PayloadType
	// Publisher connects to the broker. The commands relay and verify call it. Without it, there is
	// no command relay, and verify does not ask the broker. Verify asks for the topics only if the
	// publisher is a TopicChecker, and for the size of messages if it is an outbox.SizeLimiter, as
	// those of packages outboxnats and outboxkafka are.
	Publisher func(context.Context) (outbox.Publisher, error)
	// Relay configures the relay of the command relay.
	Relay outbox.Config
	// Consumers connect consumers to the broker, by their names. The command consume calls the
	// functions and runs the subscribers, such as those of packages outboxnats and outboxkafka.
	Consumers map[string]func(context.Context) (Subscriber, error)
	// Setup, if set, prepares the broker, for example by creating topics. The relay and consume
	// commands call it first, with a timeout of one minute. They log and retry errors that wrap
	// outbox.ErrUnreachable or a net.Error, including timeouts, and exit on any other.
	Setup func(context.Context) error
}

// TopicChecker is implemented by publishers that can say whether the broker has a place for the
// messages of a topic.
type TopicChecker interface {
	// CheckTopic returns an error if messages of the topic would not be accepted now, or could be
	// lost.
	CheckTopic(ctx context.Context, topic string) error
}

// Process is what a command uses of its process.
type Process struct {
	Args   []string // without the program's name
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	User   string // who calls the command, unless --as says so
}

// The exit codes of Run.
const (
	ExitOK       = 0
	ExitProblems = 1 // verify has found problems
	ExitFailed   = 2 // the command failed, or was called in a way that it does not understand
)

// Main runs the command that the process's arguments name, until it is done or a signal interrupts
// it, and ends the process.
func Main(c Config) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := Run(ctx, c, Process{
		Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		User: userName(),
	})
	stop()
	os.Exit(code)
}

// userName returns the name of whoever has called the program, also with sudo, or "" if nobody
// knows.
func userName() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return os.Getenv("USER")
}

// command is a row of the table of commands.
type command struct {
	name    string // one word or two
	args    string // for the help
	summary string
	run     func(context.Context, *call) error
}

var commands = []command{
	{"status", "", "what waits, since when, and which relays are at work", runStatus},
	{"dead list", "[ID…]", "dead letters, the oldest first", runDeadList},
	{"dead show", "ID…", "everything about dead letters, with their payloads", runDeadShow},
	{"dead replay", "[ID…]", "publish dead letters again", runDeadReplay},
	{"dead discard", "[ID…]", "delete dead letters", runDeadDiscard},
	{"dead edit", "ID", "replace the payload of a dead letter", runDeadEdit},
	{"inbox list", "[ID…]", "messages that consumers gave up on, the oldest first", runInboxList},
	{"inbox show", "ID…", "everything about them, with their payloads", runInboxShow},
	{"inbox replay", "[ID…]", "have their consumers handle them again", runInboxReplay},
	{"inbox discard", "[ID…]", "delete them: their events count as handled", runInboxDiscard},
	{"events list", "[ID…]", "events that are not published yet, or are kept", runEventsList},
	{"events show", "ID…", "where events stand, with their payloads", runEventsShow},
	{"events retry-now", "[ID…]", "try events at once that wait for their next attempt",
		runEventsRetry},
	{"events replay", "[ID…]", "publish events again, for one consumer only", runEventsReplay},
	{"purge", "", "delete what is old, and nobody needs any more", runPurge},
	{"log", "", "what operators did, who, and why", runLog},
	{"verify", "", "compare the database and what is in it with this release", runVerify},
	{"relay", "", "publish events until the process is told to end", runRelay},
	{"consume", "[NAME…]", "run all consumers, or some, until the process is told to end",
		runConsume},
}

// call is a command that is being run.
type call struct {
	Config
	Process
	command command
	flags   *flag.FlagSet
	json    bool
}

// errHelp ends a command that was only asked for its help.
var errHelp = errors.New("help")

// errProblems ends the command verify if it has found problems, which it has printed.
var errProblems = errors.New("there are problems")

// Run runs the command that p.Args name, and returns the exit code of the process. Errors are
// written to p.Stderr.
func Run(ctx context.Context, c Config, p Process) int {
	err := run(ctx, c, p)
	switch {
	case err == nil, errors.Is(err, errHelp):
		return ExitOK
	case errors.Is(err, errProblems):
		return ExitProblems
	}
	fmt.Fprintf(p.Stderr, "%v\n", err)
	return ExitFailed
}

func run(ctx context.Context, c Config, p Process) error {
	if len(p.Args) == 0 {
		usage(p.Stderr)
		return errors.New("which command?")
	}
	if first := p.Args[0]; first == "help" || first == "-h" || first == "--help" {
		usage(p.Stdout)
		return nil
	}
	for _, command := range commands {
		words := strings.Fields(command.name)
		if len(p.Args) < len(words) || strings.Join(p.Args[:len(words)], " ") != command.name {
			continue
		}
		p.Args = p.Args[len(words):]
		call := &call{Config: c, Process: p, command: command}
		call.flags = flag.NewFlagSet(command.name, flag.ContinueOnError)
		call.flags.SetOutput(io.Discard) // parse reports errors and help
		call.flags.BoolVar(&call.json, "json", false,
			"one JSON object a line, for scripts")
		return command.run(ctx, call)
	}
	return fmt.Errorf("there is no command %q: help lists them all",
		strings.Join(p.Args[:min(2, len(p.Args))], " "))
}

func usage(w io.Writer) {
	fmt.Fprint(w, "Commands for the outbox of a service. Each has more to say with --help.\n\n")
	t := newTable(w)
	for _, c := range commands {
		t.row("  "+strings.TrimSpace(c.name+" "+c.args), c.summary)
	}
	t.flush()
}

// parse reads the flags, which may stand before, between and after other arguments. It returns
// those.
func (c *call) parse() (args []string, err error) {
	rest := c.Args
	for {
		if err := c.flags.Parse(rest); errors.Is(err, flag.ErrHelp) {
			c.help()
			return nil, errHelp
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w: --help lists the flags", c.command.name, err)
		}
		if c.flags.NArg() == 0 {
			return args, nil
		}
		args, rest = append(args, c.flags.Arg(0)), c.flags.Args()[1:]
	}
}

// parseAlone is parse for commands that have no arguments beside flags.
func (c *call) parseAlone() error {
	args, err := c.parse()
	if err == nil && len(args) > 0 {
		err = fmt.Errorf("%s: it takes no argument, and was given %q", c.command.name, args[0])
	}
	return err
}

func (c *call) help() {
	fmt.Fprintf(c.Stdout, "%s: %s.\n\nUsage: %s\n\n", c.command.name, c.command.summary,
		strings.TrimSpace(c.command.name+" [FLAGS] "+c.command.args))
	c.flags.SetOutput(c.Stdout)
	c.flags.PrintDefaults()
	c.flags.SetOutput(io.Discard)
}

// typeOf returns the description of an event's type. If this release does not know the type, it is
// the zero value, and ok is false.
func (c *call) typeOf(name string, version int32) (t outbox.PayloadType, ok bool) {
	for _, t := range c.Types {
		if t.Name == name && t.Version == int(version) {
			return t, true
		}
	}
	return outbox.PayloadType{}, false
}
