package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// pathSection matches a section such as "The path of a delivery", up to the next heading.
	pathSection = regexp.MustCompile(`(?s)// # The path of .*?\n(?:// # |package )`)
	// goName matches the names that cannot be English: applyAlone, or Handle in Inbox.Handle.
	goName = regexp.MustCompile(`\b([a-z]+[A-Z]\w*)|\w\.([A-Z]\w*)`)
)

// A design note that traces a path through the code misleads its reader once a step has been
// renamed or removed.
func TestThePathsInPackageCommentsNameExistingCode(t *testing.T) {
	t.Parallel()
	for _, part := range []struct{ trees, docs []string }{
		{[]string{"gen", "cmd"}, []string{"gen"}},
		{[]string{"runtime", "internal/runtime"},
			[]string{"runtime/outbox", "runtime/inbox", "runtime/subscribe", "runtime/jobs"}},
	} {
		declared := declaredNames(t, part.trees)
		for _, dir := range part.docs {
			text, err := os.ReadFile(filepath.Join("..", "..", dir, "doc.go"))
			if err != nil {
				t.Fatal(err)
			}

			sections := strings.Join(pathSection.FindAllString(string(text), -1), "\n")
			matches := goName.FindAllStringSubmatch(sections, -1)
			if len(matches) == 0 {
				t.Errorf("%s/doc.go has no path that names a function", dir)
			}
			for _, match := range matches {
				if name := match[1] + match[2]; !declared[name] {
					t.Errorf("%s/doc.go names %s, which is not declared", dir, name)
				}
			}
		}
	}
}

// declaredNames returns the functions, methods, types and fields that the given directories and
// those below them declare outside their tests.
func declaredNames(t *testing.T, trees []string) map[string]bool {
	t.Helper()
	declared := map[string]bool{}
	for _, name := range goFiles(t) {
		isTest := strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/")
		inTrees := slices.ContainsFunc(trees, func(dir string) bool { return isWithin(name, dir) })
		if isTest || !inTrees {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", "..", name), nil,
			parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				declared[node.Name.Name] = true
				return false // Parameters and local names do not count.
			case *ast.TypeSpec:
				declared[node.Name.Name] = true
			case *ast.Field:
				for _, field := range node.Names {
					declared[field.Name] = true
				}
			}
			return true
		})
	}
	return declared
}
