package diag

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outboxgen/outboxgen/gen/escape"
)

// WriteJSON prints the sorted list as one JSON object: {"diagnostics": [...]}. Lines and columns
// start at 1 and count runes; end_column is exclusive. Empty fields are omitted.
func WriteJSON(w io.Writer, list List) error {
	list = slices.Clone(list)
	list.Sort()
	out := struct {
		Diagnostics []jsonDiagnostic `json:"diagnostics"`
	}{Diagnostics: []jsonDiagnostic{}}
	for _, d := range list {
		j := jsonDiagnostic{
			jsonPos: toJSONPos(d.Pos), Severity: d.Severity.String(), Rule: d.Rule,
			Message: d.Message, Help: d.Help, Subject: d.Subject, Breaks: d.Breaks, Drift: d.Drift,
		}
		for _, r := range d.Related {
			j.Related = append(j.Related, jsonRelated{jsonPos: toJSONPos(r.Pos),
				Message: r.Message})
		}
		out.Diagnostics = append(out.Diagnostics, j)
	}
	enc := json.NewEncoder(escape.JSON(w))
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(out)
}

type jsonPos struct {
	File      string `json:"file,omitempty"`
	Line      int    `json:"line,omitempty"`
	Column    int    `json:"column,omitempty"`
	EndColumn int    `json:"end_column,omitempty"`
}

type jsonDiagnostic struct {
	jsonPos
	Severity string        `json:"severity"`
	Rule     string        `json:"rule"`
	Message  string        `json:"message"`
	Help     string        `json:"help,omitempty"`
	Subject  string        `json:"subject,omitempty"`
	Breaks   []string      `json:"breaks,omitempty"`
	Drift    Drift         `json:"drift,omitempty"`
	Related  []jsonRelated `json:"related,omitempty"`
}

type jsonRelated struct {
	jsonPos
	Message string `json:"message"`
}

func toJSONPos(p Pos) jsonPos {
	return jsonPos{File: p.File, Line: p.Line, Column: p.Column, EndColumn: p.End}
}

// WriteGitHub prints up to MaxPrinted diagnostics as GitHub Actions workflow commands, which
// annotate a pull request.
func WriteGitHub(w io.Writer, list List) error {
	shown, hidden := list.printed()
	var b strings.Builder
	for _, d := range shown {
		fmt.Fprintf(&b, "::%s %s::%s\n", githubCommand(d.Severity), githubProperties(d),
			escapeData(githubMessage(d)))
	}
	if len(hidden) > 0 {
		fmt.Fprintf(&b, "::notice title=outboxgen::%s\n", escapeData(andMore(hidden)))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func githubCommand(s Severity) string {
	if s == Info {
		return "notice"
	}
	return s.String()
}

func githubProperties(d Diagnostic) string {
	var props []string
	add := func(name, value string) { props = append(props, name+"="+escapeProperty(value)) }
	if d.Pos.File != "" {
		add("file", d.Pos.File)
	}
	for _, n := range []struct {
		name  string
		value int
	}{{"line", d.Pos.Line}, {"col", d.Pos.Column}, {"endColumn", d.Pos.End}} {
		if n.value > 0 {
			add(n.name, fmt.Sprint(n.value))
		}
	}
	add("title", d.Rule)
	return strings.Join(props, ",")
}

func githubMessage(d Diagnostic) string {
	lines := []string{d.Message}
	if len(d.Breaks) > 0 {
		lines = append(lines, "breaks: "+strings.Join(d.Breaks, ", "))
	}
	if d.Help != "" {
		lines = append(lines, "help: "+d.Help)
	}
	for _, r := range d.Related {
		lines = append(lines, fmt.Sprintf("%s%s", prefix(r.Pos), r.Message))
	}
	return strings.Join(lines, "\n")
}

// GitHub's workflow commands require escapes for percent signs and line breaks. In a property's
// value, colons and commas need escapes too.
var (
	dataEscaper     = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	propertyEscaper = strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",",
		"%2C")
)

func escapeData(s string) string     { return escape.Line(dataEscaper.Replace(s)) }
func escapeProperty(s string) string { return escape.Line(propertyEscaper.Replace(s)) }
