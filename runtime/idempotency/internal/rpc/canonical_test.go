package rpc

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/typepb"
)

// The expected bytes pin the forms on which stored fingerprints depend.
func TestCanonicalFormsStayTheSame(t *testing.T) {
	const (
		a, b   = "\x0a\x05\x0a\x01a\x12\x00", "\x0a\x05\x0a\x01b\x12\x00" // entries of field 1
		packed = "\x0a\x17/google.protobuf.Struct\x12\x0e"
	)
	for name, c := range map[string]struct {
		message                 proto.Message
		ignore                  []string
		wire, form, alternative string
	}{
		"fields are sorted": {
			message: &typepb.Field{}, wire: "\x18\x01\x08\x02", form: "\x08\x02\x18\x01",
		},
		"an unknown field sorts among known ones": {
			message: &typepb.Field{}, wire: "\x38\x01\x28\x02", form: "\x28\x02\x38\x01",
			alternative: "\x28\x02\x38\x01",
		},
		"a list keeps its order": {
			message: &typepb.Type{}, wire: "\x1a\x01b\x1a\x01a", form: "\x1a\x01b\x1a\x01a",
		},
		"a string is not taken for a message": {
			message: &typepb.Type{}, wire: "\x0a\x0e" + b + a, form: "\x0a\x0e" + b + a,
		},
		"a map is sorted":  {message: &structpb.Struct{}, wire: b + a, form: a + b},
		"an Any is sorted": {message: &anypb.Any{}, wire: packed + b + a, form: packed + a + b},
		"an unknown map has two forms": {
			message: &emptypb.Empty{}, wire: b + a, form: b + a, alternative: a + b,
		},
		"fields are ignored by either name": {
			message: &typepb.Type{}, ignore: []string{"name", "source_context.fileName"},
			wire: "\x0a\x01n\x2a\x03\x0a\x01f\x30\x01", form: "\x2a\x00\x30\x01",
		},
	} {
		schema := c.message.ProtoReflect().Descriptor()
		form, alternative := canonical([]byte(c.wire), schema, c.ignore)
		if string(form) != c.form || string(alternative) != c.alternative {
			t.Errorf("%s: got %q and %q, want %q and %q",
				name, form, alternative, c.form, c.alternative)
		}
	}
}

// If the form decodes to the same message, different requests cannot share a form.
func FuzzCanonicalFormLosesNothing(f *testing.F) {
	f.Add([]byte("\x2a\x0e\x0a\x05\x0a\x01b\x12\x00\x0a\x05\x0a\x01a\x12\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var sent, decoded structpb.Value
		schema := sent.ProtoReflect().Descriptor()
		canonical(data, schema, nil) // unknown fields can hold anything
		if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, &sent) != nil {
			return
		}
		_, wire, _ := marshal(&sent)
		form, _ := canonical(wire, schema, nil)
		err := proto.Unmarshal(form, &decoded)
		if _, again, _ := marshal(&decoded); err != nil || !bytes.Equal(again, wire) {
			t.Errorf("got %q and error %v, want %q", again, err, wire)
		}
	})
}
