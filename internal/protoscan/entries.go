package protoscan

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

const mapEntryOption = "map_entry"

// protoSource returns the compiler's input for a .proto file. Confluent's registry can print a map
// as a list of messages with the option map_entry, which the compiler accepts only in a descriptor.
func protoSource(path, text string) (protocompile.SearchResult, error) {
	source := protocompile.SearchResult{Source: strings.NewReader(text)}
	if !strings.Contains(text, mapEntryOption) {
		return source, nil
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), handler)
	if err != nil {
		return source, err
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil || !markEntries(result.FileDescriptorProto().MessageType) {
		return source, err
	}
	return protocompile.SearchResult{Proto: result.FileDescriptorProto()}, nil
}

// markEntries interprets the option map_entry, and reports whether any message has it.
func markEntries(messages []*descriptorpb.DescriptorProto) (found bool) {
	isEntry := func(o *descriptorpb.UninterpretedOption) bool {
		return len(o.Name) == 1 && !o.Name[0].GetIsExtension() &&
			o.Name[0].GetNamePart() == mapEntryOption && o.GetIdentifierValue() == "true"
	}
	for _, m := range messages {
		if o := m.Options; slices.ContainsFunc(o.GetUninterpretedOption(), isEntry) &&
			hasKeyAndValue(m) {
			o.UninterpretedOption = slices.DeleteFunc(o.UninterpretedOption, isEntry)
			o.MapEntry, found = new(true), true
		}
		found = markEntries(m.NestedType) || found
	}
	return found
}

func hasKeyAndValue(m *descriptorpb.DescriptorProto) bool {
	return len(m.Field) == 2 && m.Field[0].GetNumber() == 1 && m.Field[1].GetNumber() == 2
}
