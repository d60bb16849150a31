package golang_test

import (
	"regexp"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/outboxgen/outboxgen/gen/catalogue"
	"github.com/outboxgen/outboxgen/gen/golang"
)

func TestMarshalJSONGuardsEventsAndArgumentsUnlessTheTeamHasItsOwn(t *testing.T) {
	t.Parallel()
	c, problems := catalogue.Read("outbox.yaml", []byte(`
outboxgen: 1
service: shop
go: {package: events, dir: events, payloads: api}
database: {engine: sqlite}
defaults: {topic: shop}
types:
  Buyer: {fields: {email: {type: string, pii: true}}}
  Card: {fields: {number: {type: string, pii: true}}}
events:
  order.placed@1: {payload: {buyer: Buyer}}
  order.paid@1: {payload: {buyer: Buyer}}
  order.sent@1: {payload: {id: uuid}}
jobs:
  receipt.send@1: {args: {to: "[Buyer]"}, result: {card: Card}}
endpoints:
  card.add: {scope: caller, route: POST /cards, request: {card: Card}, response: {card: Card}}
`), fstest.MapFS{}).Parse()
	if c == nil {
		t.Fatal(problems)
	}
	files, err := golang.EmitWith(c, golang.Options{
		ImportPath: func(dir string) (string, error) { return "shop.example/" + dir, nil },
		Declared: func(dir string) []string {
			return map[string][]string{"api": {"OrderPaidV1.MarshalJSON"}}[dir]
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	method := regexp.MustCompile(`func \((\w+)\) MarshalJSON`)
	for _, f := range files {
		for _, match := range method.FindAllSubmatch(f.Content, -1) {
			got = append(got, string(match[1]))
		}
	}
	slices.Sort(got)
	if want := []string{"Buyer", "OrderPlacedV1", "ReceiptSendV1"}; !slices.Equal(got, want) {
		t.Errorf("got MarshalJSON on %v, want %v", got, want)
	}
}
