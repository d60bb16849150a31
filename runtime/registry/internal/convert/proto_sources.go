package convert

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/outboxgen/outboxgen/internal/googletype"
)

// protoSources gives the compiler its files, apart from those of google/protobuf.
type protoSources struct {
	all     []Source               // the first file with a name is used
	missing atomic.Pointer[string] // an import that a file has had to do without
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
		return protoSource(path, reduceToEssentials(text, s.checkImport))
	}
	file.Name = &path
	nameFields(file.MessageType)
	return protocompile.SearchResult{Proto: file}, nil
}

func (s *protoSources) findText(path string) (text string, found bool) {
	if i := slices.IndexFunc(s.all, func(s Source) bool { return s.Name == path }); i >= 0 {
		return s.all[i].Text, true
	}
	text = googletype.File(path)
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
