package protoscan

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/outboxgen/outboxgen/internal/googletype"
)

// definitionPath is the name of the file that Compile is given as text.
const definitionPath = "(registered).proto"

// Compile compiles a .proto file with the references that it can import, by path. Each may also be
// a file descriptor in base64, as some clients register them. A text needs only the imports that
// declare its fields' types.
func Compile(
	ctx context.Context, text string, references map[string]string,
) (protoreflect.FileDescriptor, error) {
	sources := &protoSources{definition: text, references: references}
	c := protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}
	files, err := c.Compile(ctx, definitionPath)
	if missing := sources.missing.Load(); err != nil && missing != nil {
		return nil, fmt.Errorf("%w (the import %q is missing)", err, *missing)
	}
	if err != nil {
		return nil, err
	}
	return files[0], nil
}

// protoSources gives the compiler its files, apart from those of google/protobuf.
type protoSources struct {
	definition string
	references map[string]string
	missing    atomic.Pointer[string] // an import that a file has had to do without
}

// standardImports finds only the files that the compiler supplies.
var standardImports = protocompile.WithStandardImports(protocompile.CompositeResolver{})

// FindFileByPath implements protocompile.Resolver.
func (s *protoSources) FindFileByPath(path string) (protocompile.SearchResult, error) {
	text, found := s.findText(path)
	if !found {
		return protocompile.SearchResult{}, fmt.Errorf("import %q: %w", path, fs.ErrNotExist)
	}

	file := new(descriptorpb.FileDescriptorProto)
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || proto.Unmarshal(data, file) != nil {
		e := newEditor(text)
		if offset := e.findDeepNesting(); offset >= 0 {
			return protocompile.SearchResult{}, fmt.Errorf("%s: %s", path, tooDeep)
		}
		return protoSource(path, e.reduceForCodec(s.checkImport))
	}
	file.Name = &path
	nameFields(file.MessageType)
	return protocompile.SearchResult{Proto: file}, nil
}

func (s *protoSources) findText(path string) (text string, found bool) {
	if path == definitionPath {
		return s.definition, true
	}
	if text, found := s.references[path]; found {
		return text, true
	}
	text = cmp.Or(confluentFiles[path], googletype.File(path))
	return text, text != ""
}

// checkImport reports whether a file is available, and notes the file if it is not.
func (s *protoSources) checkImport(path string) bool {
	_, found := s.findText(path)
	if _, err := standardImports.FindFileByPath(path); found || err == nil {
		return true
	}
	s.missing.CompareAndSwap(nil, &path)
	return false
}

// nameFields sets JSON names, which protoc can omit. The compiler would take them to be equal.
func nameFields(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.Field {
			f.JsonName = cmp.Or(f.JsonName, f.Name)
		}
		nameFields(m.NestedType)
	}
}
