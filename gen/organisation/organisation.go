// Package organisation reads the catalogues in a list of services, finds the consumers of each
// event, and checks that the services agree with each other.
package organisation

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/importer"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/remote"
)

// Fetching mostly waits for the network, so its concurrency does not depend on the processors.
const (
	concurrentFetches = 8
	fetchTimeout      = 5 * time.Minute
)

// Organisation is a set of services with distinct names. It is not safe for concurrent use.
type Organisation struct {
	// Unread has an error for each listed catalogue that is missing from the set. Callers must
	// report these errors, because such a catalogue may have consumers.
	Unread diag.List
	// Sources has the files that diagnostics refer to, by name.
	Sources map[string][]byte

	services map[string]*service
	// applications are the listed AsyncAPI documents, which have neither a text nor a model.
	applications []*service
	indexed      *index // nil until it is needed
}

type service struct {
	*catalogue.Catalogue
	text  *catalogue.Text
	model lock.Model
	isOwn bool // the command was run on this catalogue
	// patterns has the topics of each message that an AsyncAPI document receives.
	patterns map[*catalogue.Event]*importer.Pattern
}

// Load fetches the catalogues of a list. listDir is the path of the list's directory from home,
// with slashes. Diagnostics name local files by their paths from home.
func Load(ctx context.Context, home, listDir string, entries []catalogue.Listed) *Organisation {
	services, errs := make([]*service, len(entries)), make([]error, len(entries))
	slots := make(chan struct{}, concurrentFetches)
	var wg sync.WaitGroup
	for i, entry := range entries {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			services[i], errs[i] = fetch(ctx, home, listDir, entry)
		})
	}
	wg.Wait()

	o := &Organisation{Sources: map[string][]byte{}, services: map[string]*service{}}
	listedAs := map[string]string{}
	for i, entry := range entries {
		switch s := services[i]; {
		case errs[i] != nil:
			o.Unread.Add(diag.New(diag.ServiceUnread, entry.Pos,
				"the consumers of %s are unknown: %v", entry.Name, errs[i]).
				WithHelp("correct the location or the catalogue"))
		case s.text == nil:
			o.applications = append(o.applications, s)
		case o.services[s.Service] != nil:
			o.Unread.Add(diag.New(diag.ServiceUnread, entry.Pos,
				"%s is left out, because %s is also the service %s", entry.Name,
				listedAs[s.Service], s.Service).WithHelp("list one catalogue for each service"))
		default:
			listedAs[s.Service] = entry.Name
			o.add(s)
		}
	}
	return o
}

func fetch(ctx context.Context, home, listDir string, entry catalogue.Listed) (*service, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, fetchTimeout,
		fmt.Errorf("no response within %v", fetchTimeout))
	defer cancel()
	l := &entry.From
	if l.Module+l.Ref == "" {
		l.File = path.Join(listDir, l.File)
	} else {
		home = filepath.Join(home, filepath.FromSlash(listDir))
	}
	text, err := remote.Fetch(ctx, home, *l)
	if err != nil {
		return nil, fmt.Errorf("cannot fetch %s: %w", l, err)
	}
	if isAsyncAPI(text) {
		return readAsyncAPI(ctx, home, entry, text.Files[text.Name])
	}
	c, problems := text.ParseListed()
	if c == nil {
		return nil, firstError(problems)
	}
	return &service{Catalogue: c, text: text, model: lock.Normalise(c)}, nil
}

// firstError describes the first error of a list that has one.
func firstError(list diag.List) error {
	d := list[slices.IndexFunc(list, func(d diag.Diagnostic) bool {
		return d.Severity == diag.Error
	})]
	if d.Help != "" {
		d.Message += " (" + d.Help + ")"
	}
	return fmt.Errorf("%s:%d: %s", d.Pos.File, d.Pos.Line, d.Message)
}

// AddOwn adds a catalogue that the command was run on. The catalogue replaces the listed one of
// the same service, which may lack the changes under review.
func (o *Organisation) AddOwn(c *catalogue.Catalogue, text *catalogue.Text) {
	o.add(&service{Catalogue: c, text: text, model: lock.Normalise(c), isOwn: true})
}

func (o *Organisation) add(s *service) {
	o.services[s.Service] = s
	o.indexed = nil
	maps.Copy(o.Sources, s.text.Files)
}
