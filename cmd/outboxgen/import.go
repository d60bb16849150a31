package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/importer"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/output"
)

const importHelp = `
Converts JSON Schema, AsyncAPI, OpenAPI, Avro (.avsc) or Protobuf (.proto) files to one catalogue
and prints it. It follows local references only. Each assumption, and each construct that a
catalogue cannot express, is a warning; parts without a type are kept as raw JSON.
`

func runImport(ctx context.Context, args []string, env Env) (int, error) {
	f := newFlags(env, "import [FLAGS] FILE...", importHelp)
	c, o := newReader(env, f), importer.Options{Dir: absolute(env, ".")}
	out := f.String("out", "", "write the catalogue to a new `file` instead of printing it")
	f.StringVar(&o.Service, "service", "", "the service's `name` (default: from the document)")
	f.StringVar(&o.Topic, "topic", "", "the `topic` of events without a channel (default events)")
	f.BoolVar(&o.PlainStrings, "plain-strings", false,
		"ignore formats such as date-time, so that strings keep their exact spelling")
	f.BoolVar(&o.External, "external", false, "declare the events as another system's")
	f.StringVar(&o.TypeFrom, "type-from", "", "the `places` of an external event's type: body.type")
	f.StringVar(&o.IDFrom, "id-from", "", "the `places` of an external event's id: header.Event-Id")
	f.BoolVar(&o.Record, "record", false, "record each Avro or Protobuf schema in the catalogue")
	byPath := f.Bool("record-paths", false,
		"like --record, but name the files in or below the catalogue's directory, without copies")
	f.StringVar(&o.Framing, "framing", "", "the `framing` of Protobuf messages: confluent (the "+
		"default), or none without a schema registry, which implies --record-paths")
	update := f.Bool("update", false, "merge into --out (default outbox.yaml), keeping its edits")
	include := f.String("include", "", "the `directories` of Protobuf imports, separated by commas")
	messages := f.String("messages", "",
		"the `names` of the messages that become events, separated by commas")
	files, err := f.parse(args, len(args))
	if err == nil && *update {
		*out = cmp.Or(*out, layout.DefaultFile)
		o.Existing, err = os.ReadFile(absolute(env, *out))
		o.ExistingDir = output.DirFS(filepath.Dir(absolute(env, *out)))
	}
	for dir := range strings.FieldsFuncSeq(*include, func(r rune) bool { return r == ',' }) {
		if info, err := os.Stat(absolute(env, dir)); err != nil || !info.IsDir() {
			return exitFailed, fmt.Errorf("--include %s: no such directory", dir)
		}
		o.Include = append(o.Include, absolute(env, dir))
	}
	switch {
	case err != nil:
		return exitFailed, err
	case len(files) == 0:
		return exitFailed, errors.New("specify a schema file; -h lists the formats")
	case !slices.Contains([]string{"", "confluent", "none"}, o.Framing):
		return exitFailed, fmt.Errorf("--framing %s: choose confluent or none", o.Framing)
	case *out == "" && c.format.value != "text":
		return exitFailed, errors.New("--format prints to standard output, so it needs --out")
	}
	o.Files, o.Name = files, filepath.Base(cmp.Or(*out, layout.DefaultFile))
	o.OutDir = filepath.Dir(absolute(env, cmp.Or(*out, layout.DefaultFile)))
	o.RecordsPaths = *byPath || !o.Record // Plain Protobuf is recorded even without a flag.
	if *messages != "" {
		o.Messages = strings.Split(strings.ReplaceAll(*messages, " ", ""), ",")
	}
	o.Record = o.Record || *byPath
	o.External = o.External || o.TypeFrom+o.IDFrom != ""
	r, err := importer.Import(ctx, o)
	if err == nil {
		err = c.reportAll(r.Diagnostics, r.Sources)
	}
	switch {
	case err != nil:
	case r.Files == nil:
		return exitProblems, nil
	case *update:
		err = c.replace(ctx, *out, r.Files)
	case *out != "":
		err = createAll(env, filepath.Dir(*out), r.Files)
	case len(r.Files) > 1:
		err = errors.New("the catalogue exceeds 1 MiB and must be split; add --out outbox.yaml")
	default:
		_, err = env.Stdout.Write(r.Files[0].Data)
	}
	return failedIf(err)
}

// reportAll is like report, but also prints the diagnostics beyond diag.MaxPrinted, without their
// source lines. A list with errors is still cut at that limit.
func (c *compile) reportAll(list diag.List, sources map[string][]byte) error {
	if c.format.value != "text" || list.HasErrors() {
		return c.report(list, sources)
	}
	for chunk := range slices.Chunk(list, diag.MaxPrinted) {
		if err := c.report(chunk, sources); err != nil {
			return err
		}
		sources = nil
	}
	return nil
}

// createAll creates all the files or none. It never replaces a file.
func createAll(env Env, dir string, files []importer.File) error {
	err := os.MkdirAll(absolute(env, dir), 0o777)
	var created []string
	for i := 0; i < len(files) && err == nil; i++ {
		name := filepath.Join(dir, files[i].Name)
		var f *os.File
		f, err = os.OpenFile(absolute(env, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
		if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%s already exists; add --update or choose another --out", name)
		} else if err == nil {
			_, err = f.Write(files[i].Data)
			created, err = append(created, name), errors.Join(err, f.Close())
		}
	}
	for _, name := range created {
		if err != nil {
			_ = os.Remove(absolute(env, name))
		} else {
			fmt.Fprintln(env.Stderr, "wrote", filepath.ToSlash(name))
		}
	}
	return err
}

// replace rewrites the files of an existing catalogue, all or none.
func (c *compile) replace(ctx context.Context, file string, files []importer.File) error {
	s, err := c.open(ctx, []string{file}, true)
	if err != nil {
		return err
	}
	defer s.close()
	var plan output.Plan
	for _, f := range files {
		plan.Files = append(plan.Files, output.File{Path: f.Name, Data: f.Data})
	}
	changes, err := output.Compare(s.Dir, plan)
	if err != nil {
		return err
	}
	return changes.Apply(ctx, s.Dir)
}
