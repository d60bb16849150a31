package protoscan

import (
	"cmp"
	"strings"

	"github.com/outboxgen/outboxgen/internal/googletype"
)

// builtInFile returns the declarations of a file that the codec supplies, or "".
func builtInFile(path string) string {
	name, isStandard := strings.CutPrefix(path, standardDirectory)
	if body, found := standardFiles[name]; isStandard && found {
		return `syntax = "proto3"; package google.protobuf; ` + body
	}
	return cmp.Or(googletype.File(path), confluentFiles[path])
}

const standardDirectory = "google/protobuf/"

// standardFiles leaves out the types that describe schemas, such as those of descriptor.proto.
var standardFiles = map[string]string{
	"api.proto": "", "compiler/plugin.proto": "", "descriptor.proto": "", "type.proto": "",
	"source_context.proto": "", "cpp_features.proto": "", "go_features.proto": "",
	"java_features.proto": "",

	"any.proto":        "message Any { string type_url = 1; bytes value = 2; }",
	"duration.proto":   "message Duration { int64 seconds = 1; int32 nanos = 2; }",
	"empty.proto":      "message Empty {}",
	"field_mask.proto": "message FieldMask { repeated string paths = 1; }",
	"timestamp.proto":  "message Timestamp { int64 seconds = 1; int32 nanos = 2; }",
	"struct.proto": `message Struct { map<string, Value> fields = 1; }
		message Value { oneof kind { NullValue null_value = 1; double number_value = 2;
			string string_value = 3; bool bool_value = 4; Struct struct_value = 5;
			ListValue list_value = 6; } }
		enum NullValue { NULL_VALUE = 0; }
		message ListValue { repeated Value values = 1; }`,
	"wrappers.proto": `message BoolValue { bool value = 1; }
		message StringValue { string value = 1; } message BytesValue { bytes value = 1; }
		message FloatValue { float value = 1; } message DoubleValue { double value = 1; }
		message Int32Value { int32 value = 1; } message UInt32Value { uint32 value = 1; }
		message Int64Value { int64 value = 1; } message UInt64Value { uint64 value = 1; }`,
}

// confluentFiles declares the common imports that Confluent's registry accepts without a reference.
var confluentFiles = map[string]string{
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type;
		message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/types/decimal.proto": `syntax = "proto3";
		import public "confluent/type/decimal.proto";`,
	"confluent/meta.proto": `syntax = "proto3"; package confluent;
		import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3;
			repeated Rule rules = 4; }
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}
