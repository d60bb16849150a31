package catalogue_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/outboxgen/outboxgen/gen/diag"
)

// diagnostic matches a printed diagnostic with its source lines and notes, and captures its rule.
var diagnostic = regexp.MustCompile(
	`(?m)^[\w/]+\.(?:yaml|sql)(?::\d+)*: (?:error|warning|info): .* \[([A-Z0-9_]+)\]\n` +
		`(?:(?: |\S+: note: ).*\n)*`)

// expectedOutputs returns the output that tests expect for mistakes in a catalogue, for changes
// between two catalogues, and for changed migrations.
func expectedOutputs(t *testing.T) []string {
	t.Helper()
	var outputs []string
	paths, _ := filepath.Glob("testdata/diagnostics/*.txt") // The patterns are valid.
	for _, path := range paths {
		for _, c := range readCases(t, path) {
			outputs = append(outputs, c.want)
		}
	}

	rules, _ := filepath.Glob("../compat/testdata/rules/*.txtar")
	incidents, _ := filepath.Glob("../compat/testdata/incidents/*.txtar")
	migrations := []string{"../../cmd/outboxgen/testdata/script/migrations.txtar"}
	for _, path := range slices.Concat(rules, incidents, migrations) {
		archive, err := txtar.ParseFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range archive.Files {
			outputs = append(outputs, string(file.Data))
		}
	}
	return outputs
}

// chooseExample returns a rule's first diagnostic. For a rule that compares catalogues it prefers
// the shortest message, because longer ones describe special cases.
func chooseExample(r diag.Rule, candidates []string) string {
	if !r.Category.Compares() {
		return candidates[0]
	}
	return slices.MinFunc(candidates, func(a, b string) int {
		return strings.Index(a, "\n") - strings.Index(b, "\n")
	})
}

// TestEveryRuleHasAnExample checks that the diagnostics in gen/diag/examples.txt are ones that
// tests expect, and that docs/reference/rules.md is current.
func TestEveryRuleHasAnExample(t *testing.T) {
	t.Parallel()
	examples := map[string][]string{}
	for _, output := range expectedOutputs(t) {
		for _, match := range diagnostic.FindAllStringSubmatch(output, -1) {
			rule := match[1]
			examples[rule] = append(examples[rule], match[0])
		}
	}

	var all strings.Builder
	for _, r := range diag.Rules() {
		candidates, ok := examples[r.ID]
		needsExample := isOfOneCatalogue[r.Category] || r.Category.Compares() ||
			r.Category == diag.CategoryException
		if needsExample && !ok {
			t.Errorf("no test case shows rule %s", r.ID)
		}
		if ok {
			all.WriteString("=== " + r.ID + "\n" + chooseExample(r, candidates))
		}
	}
	compareFile(t, "../diag/examples.txt", all.String())
	var page strings.Builder
	if err := diag.WriteRulesMarkdown(&page); err != nil {
		t.Fatal(err)
	}
	compareFile(t, "../../docs/reference/rules.md", page.String())
}

// isOfOneCatalogue has the categories of rules that a catalogue alone can break.
var isOfOneCatalogue = map[diag.Category]bool{
	diag.CategoryYAML: true, diag.CategoryLanguage: true, diag.CategoryNames: true,
	diag.CategoryModel: true, diag.CategoryLint: true,
}

// compareFile rewrites the file if -update is given. What is made of an embedded file is right from
// the next run on.
func compareFile(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is out of date (-want +got): run go test ./gen/catalogue -update twice\n%s",
			path, diff)
	}
}
