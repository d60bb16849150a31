package diag

import (
	"encoding/json"
	"io"
	"net/url"
	"slices"

	"github.com/outboxgen/outboxgen/gen/escape"
)

// WriteSARIF prints the sorted list as a SARIF 2.1.0 log, for code scanning.
func WriteSARIF(w io.Writer, list List) error {
	list = slices.Clone(list)
	list.Sort()
	run := sarifRun{Columns: "unicodeCodePoints", Results: []sarifResult{}}
	run.Tool.Driver.Name = "outboxgen"
	run.Tool.Driver.Rules = []sarifRule{}
	for _, r := range rules {
		used := func(d Diagnostic) bool { return d.Rule == r.ID }
		if slices.ContainsFunc(list, used) {
			run.Tool.Driver.Rules = append(run.Tool.Driver.Rules,
				sarifRule{ID: r.ID, Description: sarifText{r.Purpose}})
		}
	}
	for _, d := range list {
		result := sarifResult{RuleID: d.Rule, Level: sarifLevel(d.Severity),
			Message: sarifText{githubMessage(d)}}
		if d.Pos.File != "" {
			result.Locations = []sarifLocation{toSARIF(d.Pos)}
		}
		run.Results = append(run.Results, result)
	}
	enc := json.NewEncoder(escape.JSON(w))
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(struct {
		Schema  string     `json:"$schema"`
		Version string     `json:"version"`
		Runs    []sarifRun `json:"runs"`
	}{"https://json.schemastore.org/sarif-2.1.0.json", "2.1.0", []sarifRun{run}})
}

func sarifLevel(s Severity) string {
	if s == Info {
		return "note"
	}
	return s.String()
}

func toSARIF(pos Pos) (l sarifLocation) {
	l.Physical.Artifact.URI = (&url.URL{Path: pos.File}).EscapedPath()
	if pos.Line > 0 {
		l.Physical.Region = &sarifRegion{pos.Line, pos.Column, pos.End}
	}
	return l
}

type (
	sarifRun struct {
		Tool struct {
			Driver struct {
				Name  string      `json:"name"`
				Rules []sarifRule `json:"rules"`
			} `json:"driver"`
		} `json:"tool"`
		Columns string        `json:"columnKind"`
		Results []sarifResult `json:"results"`
	}
	sarifRule struct {
		ID          string    `json:"id"`
		Description sarifText `json:"shortDescription"`
	}
	sarifText struct {
		Text string `json:"text"`
	}
	sarifResult struct {
		RuleID    string          `json:"ruleId"`
		Level     string          `json:"level"`
		Message   sarifText       `json:"message"`
		Locations []sarifLocation `json:"locations,omitempty"`
	}
	sarifLocation struct {
		Physical struct {
			Artifact struct {
				URI string `json:"uri"`
			} `json:"artifactLocation"`
			Region *sarifRegion `json:"region,omitempty"`
		} `json:"physicalLocation"`
	}
	sarifRegion struct {
		Line   int `json:"startLine"`
		Column int `json:"startColumn,omitempty"`
		End    int `json:"endColumn,omitempty"`
	}
)
