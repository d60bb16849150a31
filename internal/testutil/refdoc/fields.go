package refdoc

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/testutil/members"
)

// Package is the source of a Go package, without its tests.
type Package []*ast.File

// Parse reads the package in a directory.
func Parse(t *testing.T, dir string) Package {
	t.Helper()
	return Package(members.Parse(t, dir))
}

// nodes returns the package's syntax nodes of one type.
func nodes[T ast.Node](p Package) (found []T) {
	for _, file := range p {
		for node := range ast.Preorder(file) {
			if wanted, ok := node.(T); ok {
				found = append(found, wanted)
			}
		}
	}
	return found
}

var (
	singleDefault  = regexp.MustCompile(`[Dd]efaults to (.+?)(?:\. |;|\.?$)`)
	pairOfDefaults = regexp.MustCompile(
		`^(\w+) and \w+ .* default to (.+?) and (.+?)(?:\. |;|\.?$)`)
)

// Default returns the default that the comment of a struct's field states, or "" if it states none.
// It also reports whether the field exists.
func (p Package) Default(structName, fieldName string) (initial string, exists bool) {
	comment, exists := p.comment(structName, fieldName)
	comment = strings.Join(strings.Fields(comment), " ")
	if pair := pairOfDefaults.FindStringSubmatch(comment); pair != nil {
		if pair[1] == fieldName {
			return pair[2], true
		}
		return pair[3], true
	}
	if single := singleDefault.FindStringSubmatch(comment); single != nil {
		return single[1], true
	}
	return "", exists
}

// comment returns a field's own comment, or that of an earlier field if it describes both.
func (p Package) comment(structName, fieldName string) (text string, exists bool) {
	for _, spec := range nodes[*ast.TypeSpec](p) {
		declared, ok := spec.Type.(*ast.StructType)
		if !ok || spec.Name.Name != structName {
			continue
		}
		for _, field := range declared.Fields.List {
			own := field.Doc.Text() + field.Comment.Text()
			if own != "" || !strings.Contains(text, fieldName) {
				text = own
			}
			for _, name := range field.Names {
				if name.Name == fieldName {
					return text, true
				}
			}
		}
	}
	return "", false
}
