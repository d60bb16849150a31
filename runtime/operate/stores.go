package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outboxgen/outboxgen/internal/runtime/handlertx"
	"github.com/outboxgen/outboxgen/internal/runtime/multistore"
	"github.com/outboxgen/outboxgen/internal/runtime/offline"
	"github.com/outboxgen/outboxgen/internal/runtime/store/eventstore"
	"github.com/outboxgen/outboxgen/internal/runtime/store/postgres/pgcatalog"
	"github.com/outboxgen/outboxgen/internal/runtime/survey"
	"github.com/outboxgen/outboxgen/runtime/stores"
)

// notFound is the error of a command whose ids match nothing. Another store may have them.
type notFound string

func (e notFound) Error() string { return string(e) }

// multiStoreCommand is a command that is being run on several stores. Its call has no store.
type multiStoreCommand struct {
	*call
	stores         *offline.Stores
	listed, chosen []stores.Location
	retired        []string
	timeout        time.Duration // for each store, or 0
	isMigrating    bool          // the stores may lack their tables
	warning        string        // printed after the stores' output
}

// runOnStores runs a parsed command for a service with several stores.
func runOnStores(ctx context.Context, c *call) error {
	t := &multiStoreCommand{call: c, timeout: c.args.stores.timeout}
	if err := t.choose(ctx); err != nil {
		return fmt.Errorf("%s: %w", c.command.name, err)
	}
	if len(t.chosen) > 1 && !c.args.all && c.args.limit != 0 {
		t.timeout = cmp.Or(t.timeout, c.command.scope.defaultTimeout)
	}
	c.allStores = &survey.Service{
		Processes: sync.OnceValue(
			func() []survey.Process { return t.stores.Processes(ctx, t.listed) }),
		Pauses: sync.OnceValue(func() survey.Pauses { return t.pauses(ctx) }),
	}
	return c.command.scope.run(ctx, t)
}

// runOnEach is the reach.run of a command whose stores have nothing to combine but their errors.
func runOnEach(ctx context.Context, t *multiStoreCommand) error {
	return t.conclude(t.each(ctx, t.command.run))
}

// storeFlag returns the flag, after a space, that directs a suggested command to the call's store.
// It returns "" in a service with one store.
func (c *call) storeFlag() string {
	if c.member == nil {
		return ""
	}
	return " --store " + c.member.Name
}

// flagFor returns the flag that chooses the named stores.
func (t *multiStoreCommand) flagFor(names []string) string {
	if t.areAll(names) {
		return "--all-stores"
	}
	return "--store " + strings.Join(names, ",")
}

func (t *multiStoreCommand) areAll(names []string) bool {
	return len(names) > 1 && len(names) == len(t.listed)
}

// choose reads the list of stores, and selects from it.
func (t *multiStoreCommand) choose(ctx context.Context) (err error) {
	f, rule := &t.args.stores, t.command.scope.stores
	slices.Sort(f.names)
	f.names = slices.Compact(f.names)
	switch {
	case f.all && len(f.names) > 0:
		return errors.New("--store and --all-stores cannot be combined")
	case rule == alwaysEveryStore && len(f.names) > 0:
		return errors.New("a consumer is paused in all stores or in none; remove --store")
	case len(f.names) != 1 && (rule == oneStore || t.args.continuesList()):
		return errors.New("choose one store with --store NAME")
	case len(f.names) == 0 && !f.all &&
		(rule == chosenStores || rule == chosenToWrite && t.args.write || t.args.reveal):
		return errors.New("choose the stores with --store NAME or --all-stores")
	}
	if t.stores, err = offline.New(*t.Service.Stores); err != nil {
		return err
	}
	t.stores.OpenTimeout = cmp.Or(f.timeout, offline.OpenTimeout)
	if t.listed, t.retired, err = t.stores.ListAll(ctx); err != nil {
		return err
	}
	for _, name := range f.names {
		i := slices.IndexFunc(t.listed, func(l stores.Location) bool { return l.Name == name })
		if i < 0 {
			return fmt.Errorf("the store %q is not listed, or is retired; status lists them", name)
		}
		t.chosen = append(t.chosen, t.listed[i])
	}
	if len(f.names) == 0 {
		t.chosen = t.listed
	}
	if len(t.listed) == 0 {
		fmt.Fprintln(t.Stderr, "No stores are listed.")
	}
	return nil
}

// each calls run for each chosen store. It prints their output, and returns their errors in the
// order of t.chosen.
func (t *multiStoreCommand) each(
	ctx context.Context, run func(context.Context, *call) error,
) []error {
	errs, out := make([]error, len(t.chosen)), newPrinter(t.call, t.chosen)
	defer out.wait()
	each := t.stores.Each
	if t.isMigrating {
		each = t.stores.EachToMigrate
	}
	each(ctx, t.chosen, func(i int, st *offline.Store, err error) {
		p := t.Process
		p.Stdout, p.Stderr = &out.parts[i].stdout, &out.parts[i].stderr
		if errs[i] = err; err == nil {
			errs[i] = t.within(ctx,
				func(ctx context.Context) error { return run(ctx, t.callOn(st, p)) })
		}
		out.finish(i)
	})
	return errs
}

// within applies --store-timeout.
func (t *multiStoreCommand) within(ctx context.Context, f func(context.Context) error) error {
	if t.timeout == 0 {
		return f(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	err := f(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("it took over %s; see --store-timeout: %w", t.timeout, err)
	}
	return err
}

// callOn returns the command as a service with only that store would run it.
func (t *multiStoreCommand) callOn(st *offline.Store, p Process) *call {
	c := *t.call
	c.Process, c.member, c.identity = p, st, st.Identity
	c.Store, c.Repairs = st.Store, st.Repairs
	c.Service.CheckMigrations, c.Migrate = st.CheckMigrations, c.migrateStore
	return &c
}

func (c *call) migrateStore(ctx context.Context) (err error) {
	st := c.member
	if err := st.CreateSchema(ctx); err != nil {
		return fmt.Errorf("create the schema: %w", err)
	}
	if st.Migrate != nil {
		err = adviseSearchPath(st.Migrate(ctx), st.Location)
	} else {
		_, err = st.Store.Inspect(ctx, eventstore.InspectParams{})
		if err == nil && st.CheckMigrations != nil {
			err = st.CheckMigrations(ctx)
		}
		if err != nil {
			err = fmt.Errorf("%w (this program has no migrations; apply them with your migration "+
				"tool, or set stores.Opened.Migrate)", err)
		}
	}
	if err == nil {
		err = st.CheckSchema(ctx)
	}
	if err == nil {
		_, fault := st.Store.Inspect(ctx, eventstore.InspectParams{})
		if errors.Is(fault, eventstore.ErrOtherService) { // and no migration has renamed it
			err = fault
		}
	}
	if err == nil {
		err = pgcatalog.RepairFunctions(ctx, st.Store.Postgres)
	}
	if err == nil {
		err = protect(ctx, st.Store)
	}
	if err == nil && st.Identity.Name == "" { // first, so that a failure is repeated
		err = c.inheritPauses(ctx)
	}
	if err == nil {
		_, err = st.Identify(ctx, true)
	}
	return err
}

// adviseSearchPath explains a migration that may have failed for lack of an extension. The schema
// public is not searched by default, because a statement would then use a table of public whenever
// the tenant lacks that table.
func adviseSearchPath(err error, l stores.Location) error {
	const undefinedObject, undefinedFunction = "42704", "42883"
	state := handlertx.SQLState(err)
	if l.Schema == "" || strings.Contains(l.URL, "search_path") ||
		state != undefinedObject && state != undefinedFunction {
		return err
	}
	return fmt.Errorf("%w; if that belongs to an extension, create the extension in the schema "+
		"public, and add search_path=public to the store's URL", err)
}

// failureJSON is how --json prints a store on which a command has failed.
type failureJSON struct {
	Store string `json:"store"`
	Error string `json:"error"`
}

// conclude reports the stores' errors, and returns the command's.
func (t *multiStoreCommand) conclude(errs []error) (result error) {
	fmt.Fprint(t.Stderr, t.warning)
	var failed groups[string]
	errOfText := map[string]error{}
	direct := multistore.Direct
	if t.isMigrating { // a failure of migrate must not gain the advice to run migrate
		direct = eventstore.DirectAdvice
	}
	var missing notFound
	found, failures := false, 0
	for i, err := range errs {
		switch {
		case err == nil:
			found = true
		case offline.IsSuspended(err) && t.skipsSuspended():
			fmt.Fprintf(t.Stderr, "store %s: skipped: %v\n", t.chosen[i].Name, err)
		case errors.Is(err, errProblems):
			result = errProblems
		case !errors.As(err, &missing):
			failures++
			name := t.chosen[i].Name
			failed.add(err.Error(), name)
			errOfText[err.Error()] = err
			if t.json {
				t.emit(failureJSON{name, direct(err, "--store "+name)})
			}
		}
	}
	for _, text := range failed.keys {
		names := failed.stores[text]
		fmt.Fprintf(t.Stderr, "%s: %s\n", nameStores(names),
			direct(errOfText[text], t.flagFor(names)))
	}
	switch {
	case failures > 0 && len(errs) == 1:
		return errLogged
	case failures > 0:
		return fmt.Errorf("%s: failed on %d of %d stores", t.command.name, failures, len(errs))
	case missing != "" && !found:
		return missing
	}
	return result
}

// skipsSuspended reports whether the command succeeds without a suspended store. A move must not
// fail a deploy's migrate and verify, but a change such as an erasure has to be repeated.
func (t *multiStoreCommand) skipsSuspended() bool {
	return t.command.name == "status" ||
		t.command.scope.stores == everyStore && len(t.args.stores.names) == 0 && !t.args.write
}

// groups collects the stores that have something in common, in order of appearance.
type groups[K comparable] struct {
	keys   []K
	stores map[K][]string
}

func (g *groups[K]) add(key K, store string) {
	if g.stores == nil {
		g.stores = map[K][]string{}
	}
	if g.stores[key] == nil {
		g.keys = append(g.keys, key)
	}
	g.stores[key] = append(g.stores[key], store)
}

func nameStores(names []string) string {
	if len(names) == 1 {
		return "store " + names[0]
	}
	return "stores " + strings.Join(names, ", ")
}
