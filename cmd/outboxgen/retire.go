package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/compat"
	"github.com/outboxgen/outboxgen/gen/escape"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/output"
)

const retireHelp = `
Lists the obstacles to removing EVENT, such as order.placed@1, from the catalogue FILE (default
outbox.yaml), including its producers and consumers in the repository's catalogues and in those that
--services lists. The exit code is 1 if there are any. To include stored events, pass the output of
the service's verify command:

  outbox verify --json | outboxgen retire --stored - order.placed@1
`

func runRetire(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "retire [FLAGS] EVENT [FILE]", retireHelp)
	storedFile := f.String("stored", "",
		"a `file` with the output of the service's verify --json, or - for standard input")
	services := f.services()
	args, err := f.parse(args, 2)
	if err != nil {
		return exitFailed, err
	}
	if len(args) == 0 {
		return exitFailed, errors.New("retire: specify an event, such as order.placed@1")
	}
	c := &compile{env: env, format: newChoice("text")}
	if code, err := c.loadServices(ctx, *services); code != exitOK {
		return code, err
	}
	s, err := c.open(ctx, args[1:], false)
	if err != nil {
		return exitFailed, err
	}
	defer s.close()
	text, err := s.read()
	if err != nil {
		return exitFailed, err
	}
	parsed, list := text.Parse()
	if parsed == nil {
		return exitProblems, s.report(list, text.Files)
	}
	r := retirement{event: args[0], obstacles: s.otherConsumers(lock.Normalise(parsed), args[0])}
	if s.services != nil {
		r.servicesKnown = true
		r.unknownSubscriptions = s.services.UnknownSubscriptions(lock.Normalise(parsed))
	}
	if *storedFile != "" {
		stored, err := readStored(env, *storedFile)
		if err != nil {
			return exitFailed, fmt.Errorf("--stored %s: %w", *storedFile, err)
		}
		r.storedKnown = true
		r.obstacles = append(r.obstacles,
			compat.InFlight(lock.Normalise(parsed), stored, args[0])...)
	}
	return r.print(env, s.file, lock.Normalise(parsed))
}

// retirement holds the obstacles to removing an event that come from outside its own catalogue:
// other services' consumers, and stored events.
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

// readStored reads the output of verify --json, from a file or, for "-", from standard input. Only
// some of its lines count stored events. The check "payloads" is the last that verify prints, so if
// any store lacks it, verify failed before counting all events and readStored returns an error.
func readStored(env Env, file string) ([]compat.Stored, error) {
	in := env.Stdin
	if file != "-" {
		f, err := os.Open(absolute(env, file))
		if err != nil {
			return nil, output.Reason(err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	var all []compat.Stored
	whole := map[string]bool{} // by store
	for lines := json.NewDecoder(in); ; {
		var line struct {
			compat.Stored
			Check string `json:"check"`
			Store string `json:"store"`
		}
		err := lines.Decode(&line)
		switch {
		case errors.Is(err, io.EOF) &&
			(len(whole) == 0 || slices.Contains(slices.Collect(maps.Values(whole)), false)):
			return nil, errors.New("incomplete output from verify --json; check that command for " +
				"errors")
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, fmt.Errorf("not the output of verify --json: %w", err)
		}
		all = append(all, line.Stored)
		if line.Store != "" || line.Check == "payloads" {
			whole[line.Store] = whole[line.Store] || line.Check == "payloads"
		}
	}
}

// otherConsumers returns an obstacle for each consumer of an event in another service, and for each
// listed catalogue that could not be read.
func (s *session) otherConsumers(m lock.Model, event string) []compat.Obstacle {
	var listed []compat.Consumer
	if s.services != nil {
		listed = s.services.Consumers(m, m.Service)[event]
	}
	found := s.importers(m.Service, event, listed)
	for _, consumer := range listed {
		found = append(found,
			compat.Obstacle{Text: consumer.String() + " handles it", Help: "talk to its team"})
	}
	for _, d := range s.unread() {
		found = append(found, compat.Obstacle{Text: escape.Line(d.Message), Help: d.Help})
	}
	return found
}

// importers returns the consumers of an event in the repository's other catalogues, apart from the
// known ones.
func (s *session) importers(service, event string, known []compat.Consumer) []compat.Obstacle {
	top := layout.Top(filepath.Dir(s.path))
	var found []compat.Obstacle
	_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil: // Skip it: the team's own catalogues are readable.
			return nil
		case d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case d.Name() != lock.Name:
			return nil
		}
		l, err := lockIn(filepath.Dir(path))
		if err != nil || l == nil {
			return nil
		}
		for name, i := range l.Model.Imports {
			for consumer, c := range l.Model.Consumers {
				id := compat.Consumer{Service: l.Model.Service, Name: consumer}
				if slices.Contains(known, id) {
					continue
				}
				if i.Service == service && slices.Contains(slices.Concat(c.Handles, c.Lifts),
					name+":"+event) {
					found = append(found, compat.Obstacle{
						Text: fmt.Sprintf("%s of %s handles it", consumer,
							s.nameOf(filepath.Join(filepath.Dir(path), l.Catalogue))),
						Help: "talk to its team",
					})
				}
			}
		}
		return nil
	})
	slices.SortFunc(found,
		func(a, b compat.Obstacle) int { return strings.Compare(a.Text, b.Text) })
	return found
}

func (r retirement) print(env Env, file string, m lock.Model) (int, error) {
	event := r.event
	if _, ok := m.Events[event]; !ok {
		return exitFailed, fmt.Errorf("%s has no event %q%s", file, event,
			didYouMean(event, keysOf(m.Events)))
	}
	obstacles := append(compat.Obstacles(m, event), r.obstacles...)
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
		return exitProblems, nil
	}
	return exitOK, nil
}
