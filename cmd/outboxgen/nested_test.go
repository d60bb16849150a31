package main

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/templates"
)

func TestNestedModulesNeedTheConstantThatGeneratedCodeNames(t *testing.T) {
	t.Parallel()
	text, err := templates.FS.ReadFile("package/outbox.go.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "const _ = outbox."+handshake) {
		t.Errorf("generated code does not name %s; update handshake", handshake)
	}
	if !hasHandshake("../../runtime/outbox") {
		t.Errorf("%s was not found in this runtime", handshake)
	}
}
