package canonical

import (
	"bytes"
	"cmp"
	"go/parser"
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// goForm returns a Go file's tokens, with its imports in sorted order.
func goForm(text []byte) []byte {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	var imports []string
	for _, spec := range file.Imports {
		imports = append(imports, spec.Name.String()+spec.Path.Value)
	}
	slices.Sort(imports)
	return appendGoTokens([]byte(strings.Join(imports, "\n")), text)
}

// appendGoTokens appends the comments of valid Go, and the tokens outside its import declarations.
func appendGoTokens(out, text []byte) []byte {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), text, nil, scanner.ScanComments)
	inImport, inGroup := false, false
	for {
		switch _, kind, literal := s.Scan(); {
		case kind == token.EOF:
			return out
		case kind == token.COMMENT:
			out = append(append(out, literal...), '\n')
		case kind == token.IMPORT:
			inImport = true
		case inImport:
			inGroup = kind == token.LPAREN || inGroup && kind != token.RPAREN
			inImport = inGroup || kind != token.SEMICOLON
		case kind == token.SEMICOLON:
			out = append(out, "; "...)
		case kind == token.RPAREN, kind == token.RBRACE, kind == token.RBRACK:
			// Breaking a line before a closing bracket adds a comma or a semicolon.
			out = append(bytes.TrimRight(out, ",; "), kind.String()...)
		default:
			out = append(append(out, cmp.Or(literal, kind.String())...), ' ')
		}
	}
}
