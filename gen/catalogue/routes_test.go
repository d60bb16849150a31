package catalogue_test

import (
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/catalogue"
)

func TestRoutesOfOnePathShareParameterNames(t *testing.T) {
	const text = `outboxgen: 1
service: shop
go: {package: events, dir: events}
database: {engine: sqlite}
endpoints:
  charge.edit: {scope: none, route: "PUT /charges/{id}", request: {id: uuid}}
  charge.void: {scope: none, route: "POST /charges/{NAME}", request: {NAME: uuid}}
`
	for name, want := range map[string]bool{"id": true, "charge": false} {
		c, list := catalogue.Parse("outbox.yaml", []byte(strings.ReplaceAll(text, "NAME", name)))
		if got := c != nil; got != want {
			t.Errorf("%s: accepted is %v, want %v: %v", name, got, want, list)
		}
	}
}
