package protoscan

import (
	"strings"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
)

// Place is the position of a declaration, and its comment.
type Place struct {
	Line, Column int    // from 1; a column counts runes
	Comment      string // with its marks, such as //
}

// after returns the position at the end of a text that starts at p.
func (p Place) after(text string) Place {
	if _, lastLine, ok := strings.CutLast(text, "\n"); ok {
		p = Place{Line: p.Line + strings.Count(text, "\n"), Column: 1}
		text = lastLine
	}
	p.Column += utf8.RuneCountInString(text)
	return p
}

func placeAt(text string, offset int) Place {
	return Place{Line: 1, Column: 1}.after(text[:min(offset, len(text))])
}

// locator knows where each token and comment is. The compiler's own positions would count a tab as
// up to eight columns, and take quadratic time in a file of one line.
type locator struct {
	text  string // before it was edited
	tree  *ast.FileNode
	spans map[ast.Item]span
}

// span is the place and the offsets of a token or a comment.
type span struct {
	Place
	start, end int
}

func newLocator(text string, tree *ast.FileNode) locator {
	l := locator{text: text, tree: tree, spans: map[ast.Item]span{}}
	last, items := span{Place: placeAt(text, 0)}, tree.Items()
	for item, ok := items.First(); ok; item, ok = items.Next(item) {
		info := tree.ItemInfo(item)
		start := last.end + len(info.LeadingWhitespace())
		last = span{last.after(text[last.start:start]), start, start + len(info.RawText())}
		l.spans[item] = last
	}
	return l
}

// placeOf takes the comments directly above a declaration, or else the one at the end of its line.
func (l locator) placeOf(n ast.Node) Place {
	first := l.spans[n.Start().AsItem()]
	place := first.Place

	above, top := l.tree.NodeInfo(n).LeadingComments(), first.start
	for i := above.Len() - 1; i >= 0; i-- {
		comment := l.spans[above.Index(i).AsItem()]
		gap := l.text[comment.end:top]
		if strings.TrimSpace(gap) != "" || strings.Count(gap, "\n") > 1 || l.followsCode(comment) {
			break
		}
		top = comment.start
	}
	place.Comment = strings.TrimSpace(l.text[top:first.start])

	if after := l.tree.NodeInfo(endOfHead(n)).TrailingComments(); place.Comment == "" &&
		after.Len() > 0 {
		place.Comment = after.Index(0).RawText()
	}
	return place
}

// followsCode reports whether a comment is on the line of an earlier statement, which it describes.
func (l locator) followsCode(comment span) bool {
	before := strings.TrimRight(l.text[:comment.start], " \t")
	return strings.HasSuffix(before, ";") || strings.HasSuffix(before, "{") ||
		strings.HasSuffix(before, "}")
}

// endOfHead returns the opening brace of a declaration with a block, or else the declaration.
func endOfHead(n ast.Node) ast.Node {
	switch n := n.(type) {
	case *ast.MessageNode:
		return n.OpenBrace
	case *ast.EnumNode:
		return n.OpenBrace
	case *ast.GroupNode:
		return n.OpenBrace
	}
	return n
}
