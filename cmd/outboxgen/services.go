package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/diag"
	"github.com/outboxgen/outboxgen/gen/layout"
	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/gen/organisation"
	"github.com/outboxgen/outboxgen/gen/output"
)

// loadServices fetches the catalogues that a file lists, unless file is "". The command can
// continue if the exit code is exitOK.
func (c *compile) loadServices(ctx context.Context, file string) (int, error) {
	if file == "" {
		return exitOK, nil
	}
	home, path := absolute(c.env, "."), absolute(c.env, file)
	name := filepath.ToSlash(filepath.Clean(file))
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return exitFailed, fmt.Errorf("--services %s: is %s; specify the file with the list", name,
			output.Kind(info.Mode()))
	}
	data, err := output.ReadFile(path)
	if err != nil {
		return exitFailed, fmt.Errorf("--services %s: %w", name, output.Reason(err))
	}
	entries, problems := catalogue.ParseServices(name, data)
	if entries == nil {
		return exitProblems, c.report(problems, map[string][]byte{name: data})
	}
	dir, err := filepath.Rel(home, filepath.Dir(path))
	if err != nil { // The list is on another volume.
		home, dir = filepath.Dir(path), "."
	}
	c.services = organisation.Load(ctx, home, filepath.ToSlash(dir), entries)
	c.services.Sources[name] = data
	return failedIf(context.Cause(ctx))
}

// hasCatalogue reports whether the command has a catalogue of its own, apart from the listed ones.
func (c *compile) hasCatalogue(args []string) bool {
	_, err := os.Lstat(absolute(c.env, layout.DefaultFile))
	return len(args) > 0 || !errors.Is(err, fs.ErrNotExist)
}

// checkServices checks the command's own catalogues, if any, and then compares all services once.
func (c *compile) checkServices(ctx context.Context, args []string, against string) (int, error) {
	var list diag.List
	own := *c
	own.behind = map[diag.Pos]bool{}
	if c.printsDocument() {
		own.collected = &list
	}
	code := exitOK
	var failed error
	var texts []*catalogue.Text
	files := map[string][]byte{}
	if c.hasCatalogue(args) || against != "" {
		code, failed = own.each(ctx, args, false, func(s *session) (int, error) {
			if text, err := s.read(); err == nil { // s.check reports any error.
				texts = append(texts, text)
			}
			return s.check(ctx, against)
		})
		for _, text := range texts {
			maps.Copy(files, text.Files)
			if parsed, _ := text.Parse(); parsed != nil {
				c.services.AddOwn(parsed, text)
			}
		}
	}
	if ctx.Err() != nil {
		return exitFailed, context.Cause(ctx)
	}
	found := slices.DeleteFunc(c.services.Check(), func(d diag.Diagnostic) bool {
		return d.Rule == diag.ImportBehind && own.behind[d.Pos]
	})
	if len(texts) > 0 {
		found = c.placeInRepository(found, texts[0].Name, files)
	}
	list.Add(found...)
	if err := c.report(list, c.services.Sources); err != nil {
		return exitFailed, err
	}
	if list.HasErrors() {
		code = max(code, exitProblems)
	}
	return code, failed
}

// placeInRepository prepares diagnostics for the formats that annotate a pull request, which cannot
// show other teams' files. It moves each diagnostic whose file is not in own to the first line of
// file, the command's catalogue.
func (c *compile) placeInRepository(list diag.List, file string, own map[string][]byte) diag.List {
	if c.format.value == "text" || c.format.value == "json" {
		return list
	}
	var placed diag.List
	for _, d := range list {
		if own[d.Pos.File] == nil {
			d = d.WithRelated(d.Pos, "declared here")
			d.Pos = diag.Pos{File: file, Line: 1}
		}
		placed.Add(d)
	}
	return placed
}

// withoutHandledElsewhere removes the hints about unhandled events that a listed service handles.
func (s *session) withoutHandledElsewhere(list diag.List) diag.List {
	isHint := func(d diag.Diagnostic) bool { return d.Rule == diag.LintEventUnhandled }
	if s.services == nil || !slices.ContainsFunc(list, isHint) {
		return list
	}
	text, err := s.read()
	if err != nil {
		return list
	}
	c, _ := text.Parse()
	if c == nil {
		return list
	}
	consumers, isHandled := s.services.Consumers(lock.Normalise(c), c.Service), map[diag.Pos]bool{}
	for _, e := range c.Events {
		isHandled[e.Pos] = len(consumers[e.TypeName()]) > 0
	}
	return slices.DeleteFunc(list, func(d diag.Diagnostic) bool {
		return isHint(d) && isHandled[d.Pos]
	})
}

// printOverview prints the page about all services.
func (c *compile) printOverview() (int, error) {
	if len(c.unread()) > 0 && c.format.value != "text" { // The errors need standard output.
		return c.reportUnread()
	}
	if _, err := c.env.Stdout.Write(c.services.Markdown()); err != nil {
		return exitFailed, err
	}
	return c.reportUnread()
}

// unread returns an error for each listed catalogue that could not be read.
func (c *compile) unread() diag.List {
	if c.services == nil {
		return nil
	}
	return c.services.Unread
}

// reportUnread reports the listed catalogues that could not be read, and returns the command's exit
// code. That is exitProblems if there are any, because the output may then be incomplete.
func (c *compile) reportUnread() (int, error) {
	if len(c.unread()) == 0 {
		return exitOK, nil
	}
	return exitProblems, c.report(c.unread(), c.services.Sources)
}
