package protoscan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/reporter"
)

// Mistake is a reason why the codec cannot compile a schema.
type Mistake struct{ Text, Help string }

const correctFile = "correct the file; protoc or buf reports all of its mistakes"

// Check compiles the schema as the codec does, and returns the first mistake or nil. An import may
// be missing if no field needs its types, because the codec ignores options, services and
// extensions.
func (s *Schema) Check() *Mistake {
	_, err := Compile(context.Background(), s.Definition.Text, s.references)
	if err == nil {
		return nil
	}
	if m := cmp.Or(s.checkVersions(), s.explainUnknownType(err)); m != nil {
		return m
	}

	located, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		text := strings.TrimPrefix(err.Error(), definitionPath+": ")
		return &Mistake{"the definition is not valid Protobuf: " + text, correctFile}
	}
	at := located.GetPosition()
	text := strings.ReplaceAll(located.Unwrap().Error(), definitionPath, "the definition")
	return &Mistake{
		fmt.Sprintf("%s is not valid Protobuf on line %d: %s", nameOf(at.Filename), at.Line, text),
		correctFile,
	}
}

// CheckSyntax is like Check, but finds only the mistakes that need no other file. It suits a schema
// whose imports a registry supplies.
func (s *Schema) CheckSyntax() *Mistake {
	for _, f := range s.files {
		// The codec is the judge, because it also accepts descriptors, and ignores services.
		if f.SyntaxError != nil && !compilesAlone(f) {
			text := fmt.Sprintf("%s is not valid Protobuf on line %d: %s", nameOf(f.Path),
				f.SyntaxError.Line, f.SyntaxError.Text)
			return cmp.Or(s.checkVersions(), &Mistake{text, correctFile})
		}
	}
	return nil
}

// compilesAlone reports whether the codec accepts a file, apart from the types that it imports.
func compilesAlone(f *File) bool {
	_, err := Compile(context.Background(), f.Text, nil)
	return err == nil || strings.Contains(err.Error(), unknownType)
}

// nameOf returns the name of a file in messages.
func nameOf(path string) string {
	if path == "" || path == definitionPath {
		return "the definition"
	}
	return path
}

// checkVersions returns a mistake if the codec does not know the syntax or edition of a file.
func (s *Schema) checkVersions() *Mistake {
	for _, f := range s.files {
		// Parse has replaced edition 2024 with 2023.
		if !slices.Contains([]string{"", "proto2", "proto3", "2023"}, f.version) {
			return &Mistake{
				fmt.Sprintf("%s has the syntax or edition %q, which is not supported",
					nameOf(f.Path), f.version),
				"use proto2, proto3, edition 2023 or edition 2024",
			}
		}
	}
	return nil
}

// unknownType is part of the compiler's error for a field whose type no file declares.
const unknownType = ": unknown type "

// explainUnknownType returns the mistake of the field whose type the compiler has not found, or nil
// if it has failed for another reason.
func (s *Schema) explainUnknownType(err error) *Mistake {
	for _, f := range s.files {
		for _, t := range f.Types {
			for _, m := range t.Members {
				isNamed := strings.Contains(err.Error()+" ", unknownType+m.TypeName+" ")
				if isNamed && !m.IsScalar() && s.Resolve(t, m) == nil {
					return s.describeUnknown(t, m)
				}
			}
		}
	}
	return nil
}

func (s *Schema) describeUnknown(t *Type, m Member) *Mistake {
	text := fmt.Sprintf("%s gives %s.%s the type %s", nameOf(t.File.Path), t.Local, m.Name,
		m.TypeName)
	if s.Missing == nil {
		return &Mistake{text + ", which neither it nor its imports declare",
			"correct the name, or import the file that declares the type"}
	}
	return &Mistake{
		text + ", but schema.references lacks " + strings.Join(s.Missing, " and "),
		"add the file that declares the type to schema.references, or run outboxgen import " +
			"--update with --include",
	}
}
