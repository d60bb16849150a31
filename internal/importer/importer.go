package importer

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/output"
	"github.com/outboxgen/outboxgen/gen/source"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// The limits of one import. docs/guides/import.md lists them.
const (
	maxBytes        = 32 << 20   // of all files
	maxValues       = 2_000_000  // in all files, with YAML aliases expanded
	maxNesting      = 256        // of a file, and of references and combinators within one value
	maxAlternatives = 256        // that combining two schemas may yield
	maxTypes        = 20_000     // in the catalogue
	maxSteps        = 20_000_000 // see spend
	maxSearched     = 10_000     // directory entries, in the search for an $id
)

const defaultTopic = "events"

// Options describes an import.
type Options struct {
	Dir     string   // the absolute working directory
	Files   []string // the documents
	Name    string   // the catalogue's file name
	Service string   // "" to derive it from the first document
	Topic   string   // for events without a channel; "" for "events"
	// PlainStrings ignores the format keyword, so that strings keep their exact spelling.
	PlainStrings bool
	// External declares the events as another system's. TypeFrom and IDFrom are then the places of
	// their type and id, separated by commas, or "" for those of the envelope.
	External         bool
	TypeFrom, IDFrom string

	// Framing is confluent or none. With "", a topic of Existing keeps its framing, and Confluent's
	// is assumed for any other.
	Framing string

	// Messages names the Protobuf messages and Avro records that become events, with or without
	// their package. With nil, the importer chooses.
	Messages []string

	Include  []string // the absolute directories in which Protobuf imports are sought first
	Record   bool     // whether Avro and Protobuf events get a schema.definition
	Existing []byte   // the catalogue to update, or nil
	// ExistingDir has the files that Existing includes.
	ExistingDir fs.FS
	// FilesDir is the catalogue's absolute directory, if schemas in or below it are to be recorded
	// by their paths.
	FilesDir string
}

// File is a file of the catalogue.
type File struct {
	Name string
	Data []byte
}

// Result is the outcome of an import.
type Result struct {
	// Files has the catalogue, followed by any files that it includes. It is nil after an error.
	Files       []File
	Diagnostics diag.List
	Sources     map[string][]byte // the files that diagnostics point into
}

// Import converts documents to one catalogue. It never uses the network. The error is that of ctx,
// or reports that one of o.Files cannot be read.
func Import(ctx context.Context, o Options) (Result, error) {
	c := newConverter(ctx, o)
	for _, dir := range o.Include {
		c.allow(dir)
	}
	var roots []*node
	for _, name := range o.Files {
		root, err := c.input(name)
		if p, ok := err.(problem); ok {
			c.fail(p.pos, "%s", p.text)
		} else if err != nil {
			return Result{}, fmt.Errorf("%s: %w", name, err)
		}
		roots = append(roots, root)
	}
	var files []File
	if !c.failed {
		files = c.convert(roots)
	}
	for _, p := range c.duplicates {
		c.report(diag.SchemaAssumed, p.pos, "%s", p.text)
	}
	c.list.Sort()
	return Result{files, c.list, c.sources}, context.Cause(ctx)
}

type converter struct {
	ctx context.Context
	Options
	*loader

	list     diag.List
	reported map[problem]bool
	failed   bool
	steps    int
	depth    int // of calls to expand

	compiled   map[string]*jsonschema.Schema // by the JSON of the keywords
	patterns   map[*node]string              // results of toRE2
	shapes     map[*node]*shape              // nil while the node is being expanded
	baseShapes map[*node]*shape              // likewise, without the variants of a discriminator
	objects    map[string]*object            // by the key of the alternatives
	declared   map[string]*declaration       // likewise
	within     []string                      // the keys of the enclosing lists and maps

	definitions map[string][]*definition // of Avro and Protobuf, by full name
	avroNames   map[*node]*definition
	seen        []string // the full names of the records that are events unless the team objects

	existing *source.Node // the root of Options.Existing, or nil
	recorded recordedSchemas
	names    names
	versions map[string]int // the latest of each event
	types    []*declaration
	events   []*event
}

func newConverter(ctx context.Context, o Options) *converter {
	return &converter{
		ctx: ctx, Options: o, loader: newLoader(o.Dir), reported: map[problem]bool{},
		compiled: map[string]*jsonschema.Schema{}, shapes: map[*node]*shape{},
		objects: map[string]*object{}, declared: map[string]*declaration{}, names: typeNames(),
		versions: map[string]int{}, patterns: map[*node]string{}, baseShapes: map[*node]*shape{},
		definitions: map[string][]*definition{}, avroNames: map[*node]*definition{},
		existing: catalogue.Read(o.Name, o.Existing, o.ExistingDir).Root(),
		recorded: newRecordedSchemas(),
	}
}

func (c *converter) convert(roots []*node) []File {
	for _, root := range roots {
		if strings.HasPrefix(root.str("$comment"), output.Marker) {
			c.revealExtensions(root)
		}
	}
	if len(roots) == 1 && !c.External && roots[0].get(hintKey).get("outboxgen") != nil {
		if files := c.restore(roots[0]); files != nil {
			return files
		}
	}
	c.findAllEvents(roots)
	c.checkChosen(roots[0])
	topics := c.settleWire()
	for _, e := range c.events {
		if e.codec == "" {
			c.payload(e)
		}
	}
	for i := 0; i < len(c.types) && !c.failed; i++ { // Defining a type may declare others.
		c.types[i].define(c.types[i])
	}
	if c.failed {
		return nil
	}
	c.breakCycles()
	c.shareTypes()
	files, mistakes := c.write(c.catalogue(roots[0], topics))
	c.list.Add(mistakes...)
	return files
}

// problem is an error with a position.
type problem struct {
	pos  diag.Pos
	text string
}

func (p problem) Error() string { return p.text }

func (c *converter) report(rule string, pos diag.Pos, format string, args ...any) {
	d := diag.New(rule, pos, format, args...)
	if p := (problem{pos, d.Message}); !c.reported[p] && !c.failed {
		c.reported[p] = true
		c.list.Add(d)
	}
}

// fail ends the import.
func (c *converter) fail(pos diag.Pos, format string, args ...any) {
	c.report(diag.SchemaInvalid, pos, format, args...)
	c.failed = true
}

// raw reports a construct whose values get no type.
func (c *converter) raw(n *node, format string, args ...any) {
	c.report(diag.SchemaRaw, n.pos(), format+"; kept as raw JSON", args...)
}

// unchecked reports a keyword that only restricts values, which therefore keep their type.
func (c *converter) unchecked(n *node) {
	c.report(diag.SchemaUnchecked, n.pos(), "%q cannot be expressed here and is not checked", n.key)
}

// assumed reports a decision that the document does not settle.
func (c *converter) assumed(n *node, format string, args ...any) {
	c.report(diag.SchemaAssumed, n.pos(), format, args...)
}

// spend counts work, since combinations of schemas can grow exponentially. It reports whether the
// import can continue.
func (c *converter) spend(at *node, steps int) bool {
	if c.steps += steps; c.steps > maxSteps || len(c.types) > maxTypes || c.ctx.Err() != nil {
		c.fail(at.pos(), "the schemas are too complex: the limits are %d types and %d steps; "+
			"import fewer at a time", maxTypes, maxSteps)
	}
	return !c.failed
}
