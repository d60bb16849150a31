package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/organisation"
	"github.com/outboxgen/outboxgen/gen/output"
)

const retireHelp = `
Lists the obstacles to removing EVENT, such as order.placed@1, from the catalogue FILE (default
outbox.yaml), including its producers and consumers in the repository's catalogues and in those that
--services lists. The exit code is 1 if there are any. To include stored events, pass the output of
the service's verify command:

  outbox verify --json | outboxgen retire --stored - order.placed@1
`

func newRetireCommand(env Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "retire [FLAGS] EVENT [FILE]",
		Short: "List the obstacles to removing an event",
		Long:  retireHelp,
		Args:  atMost(2),
		ValidArgsFunction: completeFirst(func(ctx context.Context) []string {
			return eventNames(ctx, env)
		}),
	}
	storedFile := cmd.Flags().String("stored", "",
		"a `file` with the output of the service's verify --json, or - for standard input")
	services := servicesFlag(cmd)
	c := newReader(env, cmd)

	return withAction(cmd, func(ctx context.Context, args []string) (int, error) {
		if len(args) == 0 {
			return exitFailed, errors.New("retire: specify an event, such as order.placed@1")
		}
		if code, err := c.loadServices(ctx, *services); code != exitOK {
			return code, err
		}
		return c.withCatalogue(ctx, args[1:], func(p parsed) (int, error) {
			return p.retire(args[0], *storedFile)
		})
	})
}

func (p parsed) retire(event, storedFile string) (int, error) {
	model := lock.Normalise(p.catalogue)
	if _, ok := model.Events[event]; !ok {
		return exitFailed, fmt.Errorf("%s has no event %q%s", p.file, event,
			didYouMean(event, keysOf(model.Events)))
	}

	r := retirement{event: event}
	r.obstacles = append(compat.Obstacles(model, event), p.otherConsumers(model, event)...)
	if p.services != nil {
		r.servicesKnown = true
		r.unknownSubscriptions = p.services.UnknownSubscriptions(model)
	}
	if storedFile != "" {
		stored, err := readStored(p.env, storedFile)
		if err != nil {
			return exitFailed, fmt.Errorf("--stored %s: %w", storedFile, err)
		}
		r.storedKnown = true
		r.obstacles = append(r.obstacles, compat.InFlight(model, stored, event)...)
	}

	if p.format.value != "text" {
		return p.reportResult(r.diagnose(p.catalogue, model), p.text.Files)
	}
	return r.print(p.env, p.file, model), nil
}

// retirement holds the obstacles to removing an event. They come from its own catalogue, from other
// services' consumers, and from stored events.
type retirement struct {
	event       string
	obstacles   []compat.Obstacle
	storedKnown bool // obstacles includes the events in the database
	// servicesKnown reports that obstacles includes the consumers in the listed catalogues.
	servicesKnown bool
	// unknownSubscriptions describes the AsyncAPI subscriptions that match no known topic. They are
	// not obstacles, because a listed service may well read another system's topic.
	unknownSubscriptions []string
}

// readStored reads the output of verify --json from a file or, for "-", from standard input.
func readStored(env Env, file string) ([]compat.Stored, error) {
	read := func() ([]byte, error) { return os.ReadFile(absolute(env, file)) }
	if file == "-" {
		read = func() ([]byte, error) { return io.ReadAll(env.Stdin) }
	}
	data, err := read()
	if err != nil {
		return nil, output.Reason(err)
	}
	return compat.ReadStored(data)
}

// otherConsumers returns an obstacle for each consumer of an event in another service, and for each
// listed catalogue that could not be read.
func (s *session) otherConsumers(m lock.Model, event string) []compat.Obstacle {
	var listed []compat.Consumer
	if s.services != nil {
		listed = s.services.Consumers(m, m.Service)[event]
	}
	top := layout.Top(filepath.Dir(s.path))
	found := organisation.Importers(top, m.Service, event, listed, s.nameOf)
	for _, consumer := range listed {
		found = append(found,
			compat.Obstacle{Text: consumer.String() + " handles it", Help: "talk to its team"})
	}
	for _, d := range s.unread() {
		found = append(found, compat.Obstacle{Text: escape.Line(d.Message), Help: d.Help})
	}
	return found
}

// diagnose returns what print says, as diagnostics at the event's declaration.
func (r retirement) diagnose(c *catalogue.Catalogue, m lock.Model) (list diag.List) {
	var pos diag.Pos
	for _, e := range c.Events {
		if e.TypeName() == r.event {
			pos = e.Pos
		}
	}

	for _, o := range r.obstacles {
		d := diag.New(diag.RetireObstacle, pos, "%s cannot be removed yet: %s", r.event, o.Text)
		list.Add(d.WithHelp("%s", o.Help))
	}
	for _, text := range r.unknownSubscriptions {
		d := diag.New(diag.RetireUnknown, pos, "a subscription matches no known topic: %s", text)
		list.Add(d.WithHelp("ask its team whether the event arrives there"))
	}
	list.Add(diag.New(diag.RetireUnknown, pos, "%s", compat.Unknown(m, r.event, r.storedKnown)))
	return list
}

// print prints the obstacles as text, and returns the command's exit code.
func (r retirement) print(env Env, file string, m lock.Model) int {
	event, obstacles := r.event, r.obstacles
	if r.servicesKnown {
		file += " or the listed catalogues"
	}

	switch {
	case len(obstacles) > 0:
		fmt.Fprintf(env.Stdout, "Obstacles to removing %s:\n", event)
	case len(r.unknownSubscriptions) > 0:
		fmt.Fprintf(env.Stdout, "No obstacle to removing %s was found in %s.\n", event, file)
	default:
		fmt.Fprintf(env.Stdout, "Nothing in %s prevents removing %s.\n", file, event)
	}
	for _, o := range obstacles {
		fmt.Fprintf(env.Stdout, "- %s: %s\n", o.Text, o.Help)
	}

	if len(r.unknownSubscriptions) > 0 {
		fmt.Fprintln(env.Stdout,
			"This answer is incomplete, because these subscriptions match no known topic:")
	}
	for _, text := range r.unknownSubscriptions {
		fmt.Fprintf(env.Stdout, "- %s: ask its team whether the event arrives there\n", text)
	}
	fmt.Fprintln(env.Stdout, compat.Unknown(m, event, r.storedKnown))
	if len(obstacles) > 0 {
		return exitProblems
	}
	return exitOK
}
