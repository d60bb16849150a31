package diag

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/outboxgen/outboxgen/gen/escape"
)

type gitlabFinding struct {
	Description string `json:"description"`
	Rule        string `json:"check_name"`
	Fingerprint string `json:"fingerprint"`
	Severity    string `json:"severity"`
	Location    struct {
		Path  string `json:"path"`
		Lines struct {
			Begin int `json:"begin"`
		} `json:"lines"`
	} `json:"location"`
}

var gitlabSeverities = map[Severity]string{Error: "major", Warning: "minor", Info: "info"}

// WriteGitLab prints the sorted list as a GitLab Code Quality report.
func WriteGitLab(w io.Writer, list List) error {
	list = slices.Clone(list)
	list.Sort()
	findings, seen := []gitlabFinding{}, map[string]int{}
	for _, d := range list {
		// GitLab shows one finding for each fingerprint, and compares branches by them. So a
		// fingerprint is unique, but does not depend on the line.
		identity := fmt.Sprintln(d.Pos.File, d.Rule, d.Message)
		seen[identity]++
		sum := sha256.Sum256(fmt.Append(nil, identity, seen[identity]))
		f := gitlabFinding{
			Description: githubMessage(d), Rule: d.Rule, Fingerprint: fmt.Sprintf("%x", sum),
			Severity: gitlabSeverities[d.Severity],
		}
		f.Location.Path, f.Location.Lines.Begin = d.Pos.File, max(d.Pos.Line, 1)
		findings = append(findings, f)
	}
	enc := json.NewEncoder(escape.JSON(w))
	enc.SetIndent("", "  ")
	return enc.Encode(findings)
}
