package compat

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/outboxgen/outboxgen/gen/escape"
)

// noChange is the text that is printed if there are no changes.
const noChange = "no contract change"

// Line returns a one-line description of the change.
func (c Change) Line() string {
	c.Text = escape.Line(c.Text)
	switch {
	case c.Breaking():
		return fmt.Sprintf("BREAKING: %s [%s]", c.Text, c.Rule)
	case c.Accepted != nil:
		return fmt.Sprintf("accepted: %s [%s]", c.Text, c.Rule)
	case c.Rule != "":
		return fmt.Sprintf("%s: %s [%s]", c.Severity, c.Text, c.Rule)
	default:
		return c.Text
	}
}

// WriteText prints a line for each change, and another for its consumers if it has any.
func WriteText(w io.Writer, changes []Change) error {
	var b strings.Builder
	for _, c := range changes {
		b.WriteString(c.Line() + "\n")
		if len(c.Consumers) > 0 {
			b.WriteString("  affects " + escape.Line(c.affected()) + "\n")
		}
	}
	if len(changes) == 0 {
		b.WriteString(noChange + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteMarkdown prints the changes for the description of a pull request.
func WriteMarkdown(w io.Writer, service string, changes []Change) error {
	var b strings.Builder
	fmt.Fprintf(&b, "### Contract of %s\n", escapeMarkdown(service))
	for _, part := range []struct {
		title string
		has   func(Change) bool
	}{
		{"Breaking", Change.Breaking},
		{"Accepted", func(c Change) bool { return c.Accepted != nil }},
		{"Warnings", func(c Change) bool {
			return c.Rule != "" && c.Accepted == nil && !c.Breaking()
		}},
		{"Compatible", func(c Change) bool { return c.Rule == "" }},
	} {
		title := "\n**" + part.title + "**\n\n"
		for _, c := range changes {
			if part.has(c) {
				b.WriteString(title + "- " + c.markdown())
				if len(c.Consumers) > 0 {
					b.WriteString("<br>Consumers: " + escapeMarkdown(c.affected()))
				}
				b.WriteString("\n")
				title = ""
			}
		}
	}
	if len(changes) == 0 {
		b.WriteString("\n" + noChange + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (c Change) markdown() string {
	text := escapeMarkdown(c.Text)
	if c.Rule == "" {
		return text
	}
	text += " (`" + c.Rule + "`"
	if whom := c.Breaks.Names(); len(whom) > 0 {
		text += ", breaks " + strings.Join(whom, ", ")
	}
	text += ")"
	if c.Reaches != "" {
		text += "<br>Affects " + escapeMarkdown(c.Reaches)
	}
	switch {
	case c.Accepted != nil:
		text += "<br>Accepted: " + escapeMarkdown(c.Accepted.Reason)
	case c.Help != "":
		text += "<br>Fix: " + escapeMarkdown(c.Help)
	}
	return text
}

// markdownEscaper keeps names and texts of the catalogue from being read as Markdown or HTML. It
// also escapes @, so that a name such as order.placed@1 does not mention a user.
var markdownEscaper = func() *strings.Replacer {
	pairs := []string{"&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "&#64;"}
	for _, r := range "\\`*_{}[]()#|~$!" {
		pairs = append(pairs, string(r), `\`+string(r))
	}
	return strings.NewReplacer(pairs...)
}()

func escapeMarkdown(s string) string {
	return markdownEscaper.Replace(escape.Line(strings.ReplaceAll(s, "\n", " ")))
}

// WriteJSON prints the changes as one JSON object: {"changes": [...]}. Empty fields are omitted.
func WriteJSON(w io.Writer, service string, changes []Change) error {
	type change struct {
		Subject  string   `json:"subject"`
		Text     string   `json:"text"`
		Breaking bool     `json:"breaking"`
		Rule     string   `json:"rule,omitempty"`
		Breaks   []string `json:"breaks,omitempty"`
		Reaches  string   `json:"reaches,omitempty"`
		Help     string   `json:"help,omitempty"`
		Accepted string   `json:"accepted,omitempty"` // the reason

		Consumers []Consumer `json:"consumers,omitempty"`
	}
	out := struct {
		Service string   `json:"service"`
		Changes []change `json:"changes"`
	}{Service: service, Changes: []change{}}
	for _, c := range changes {
		x := change{Subject: c.Subject, Text: c.Text, Breaking: c.Breaking(), Rule: c.Rule,
			Breaks: c.Breaks.Names(), Reaches: c.Reaches, Help: c.Help, Consumers: c.Consumers}
		if c.Accepted != nil {
			x.Accepted = c.Accepted.Reason
		}
		out.Changes = append(out.Changes, x)
	}
	enc := json.NewEncoder(escape.JSON(w))
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(out)
}
