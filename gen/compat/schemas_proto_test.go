package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/lock"
	"github.com/outboxgen/outboxgen/internal/protoscan"
)

func TestEditionsAreComparedByTheirEncoding(t *testing.T) {
	t.Parallel()
	const (
		proto2    = `syntax = "proto2"; `
		edition   = `edition = "2023"; `
		delimited = `features.message_encoding = DELIMITED`
		required  = `[features.field_presence = LEGACY_REQUIRED]`

		group  = proto2 + `message A { optional group B = 1 {} }`
		nested = `message A { message B {} B b = 1`
		scalar = `message A { enum E { X = 0; } E e = 1; int32 n = 2`
	)
	for _, c := range []struct {
		old, next string
		conflicts bool
	}{
		{group, edition + nested + `; }`, true},
		{group, edition + nested + ` [` + delimited + `]; }`, false},
		{edition + nested + `; }`, edition + `option ` + delimited + `; ` + nested + `; }`, true},
		{edition + scalar + `; }`, edition + `option ` + delimited + `; ` + scalar + `; }`, false},
		{edition + `message A {}`, edition + `message A { int32 n = 1 ` + required + `; }`, true},
		{edition + `message A { int32 n = 1 ` + required + `; }`,
			edition + `message A { reserved 1; }`, true},
		{proto2 + `message A { required int32 n = 1; }`,
			edition + `message A { int32 n = 1 ` + required + `; }`, false},
	} {
		got := compareProto(protoscan.Cache{}, lock.Event{Definition: c.old},
			lock.Event{Definition: c.next}).conflicts
		if len(got) > 0 != c.conflicts {
			t.Errorf("from %s\nto %s\ngot %q, want conflicts: %t", c.old, c.next, got, c.conflicts)
		}
	}
}

// Earlier releases recorded definitions that the compiler refuses.
func TestInvalidDefinitionOfAnOldLockIsStillCompared(t *testing.T) {
	t.Parallel()
	next := lock.Event{Definition: `syntax = "proto3"; message A { string id = 1; }`}
	for old, want := range map[string]string{
		`message A { string id = 1; }`:                 "[] []",
		`message A { string id = 1 string note = 2; }`: "removes note without reserving number 2",
		`message A { bool id = 1; reserved 1; }`:       "reuses number 1 for another type",
		strings.Repeat("message A { ", 300) + "string": "the change cannot be checked",
	} {
		c := compareProto(protoscan.Cache{}, lock.Event{Definition: old}, next)
		if got := fmt.Sprint(c.conflicts, c.warnings); !strings.Contains(got, want) {
			t.Errorf("%.60s: got %s, want %s", old, got, want)
		}
	}
}
