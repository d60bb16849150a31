package importer_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/gen/importer"
)

func TestAnAddressStandsForEveryTopicThatItMatches(t *testing.T) {
	t.Parallel()
	topics := strings.Fields("shop shop.eu shop.eu.orders shop.us.orders shop/eu shopping stock.eu")
	for channel, want := range map[string]string{
		`address: shop.eu`:              "shop.eu",
		`address: "shop.>"`:             "shop.eu shop.eu.orders shop.us.orders",
		`address: "shop.*"`:             "shop.eu",
		`address: "*.eu"`:               "shop.eu stock.eu",
		`address: "shop.#"`:             "shop shop.eu shop.eu.orders shop.us.orders shop/eu",
		`address: "#.orders"`:           "shop.eu.orders shop.us.orders",
		`address: "shop.#.orders"`:      "shop.eu.orders shop.us.orders",
		`address: "shop/+"`:             "shop/eu",
		`address: "sto*"`:               "stock.eu",
		`address: ">"`:                  strings.Join(topics, " "),
		`address: 'shop\.(eu|us)\..*'`:  "shop.eu.orders shop.us.orders",
		`address: ^stock`:               "stock.eu",
		`address: "shop.{area}.orders"`: "shop.eu.orders shop.us.orders",
		`address: "shop.{area}.orders", parameters: {area: {enum: [us]}}`: "shop.us.orders",
		`address: "shop.>", bindings: {kafka: {topic: shopping}}`:         "shopping",

		`address: "order.#", bindings: {amqp: {exchange: {name: shopping}}}`: "shopping",
	} {
		if got := topicsOf(t, "c", channel, "", topics); got != want {
			t.Errorf("%s: got %q, want %s", channel, got, want)
		}
	}
}

func TestAnAddressCanBeInTheBrokersOwnForm(t *testing.T) {
	t.Parallel()
	topics := strings.Fields("shop.orders shop.orders-dlt shop-eu shopping a/b")
	const (
		kafka  = "servers: {s: {protocol: kafka-secure}}"
		queue  = "bindings: {amqp: {is: queue, queue: {name: reports}}}"
		orders = "shop.orders"
	)
	for _, test := range []struct{ key, channel, servers, want string }{
		{"c", `address: order.placed, bindings: {amqp: {exchange: {name: shop.orders}}}`, "", orders},
		{"reports:shop.orders:Handle", queue, "", orders},
		{"reports:shop.orders:Handle", `address: "order.*", ` + queue, "", orders},
		{"reports:_:Handle", "address: reports, " + queue, "", ""},

		{"c", `address: "shop-.*"`, "", "shop-eu"},
		{"c", `address: ".*ing"`, "", "shopping"},
		{"c", `address: "shopp.*", bindings: {kafka: {}}`, "", "shopping"},
		{"c", `address: "shopp.+"`, kafka, "shopping"},
		{"c", `address: shop.eu`, kafka, ""},
		{"c", `address: '^(?!.*-dlt$)shop\..*'`, "", orders},
		{"c", `address: 'shop\.(?!orders-(dlt|retry))(orders|carts).*'`, "", orders},
		{"c", `address: '(?!shop)a/b|shopping'`, "", "shopping a/b"},
		{"c", `address: 'shop\..*(?<!-dlt)'`, "", "shop.orders shop.orders-dlt"},

		{"c", `address: shop-orders.fifo`, "", orders},
		{"c", `address: "arn:aws:sns:eu-west-1:{account}:shop-orders.fifo"`, "", orders},
		{"c", `address: q, bindings: {sns: {name: a-b--c14cddc033f6.fifo}}`, "", "a/b"},
		{"c", `address: projects/p/topics/x-a-b-c14cddc033f6`, "", "a/b"},
		{"c", `address: projects/p/subscriptions/reports~shop.orders`, "", orders},
		{"c", `address: shop_orders`, "", orders},
		{"shop.orders:Handle", `bindings: {nats: {subject: shop.orders}}`, "", orders},
		{"shop.orders:Handle", `bindings: {redis: {channel: shop.orders}}`, "", orders},
	} {
		if got := topicsOf(t, test.key, test.channel, test.servers, topics); got != test.want {
			t.Errorf("%s {%s}: got %q, want %q", test.key, test.channel, got, test.want)
		}
	}
}

// topicsOf returns those of the topics that a document receives through a channel with these
// members.
func topicsOf(t *testing.T, key, channel, servers string, topics []string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "asyncapi.yaml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, `asyncapi: 3.0.0
channels: {"%[1]s": {%[2]s}}
operations: {o: {action: receive, channel: {$ref: "#/channels/%[1]s"}}}
%[3]s`, key, channel, servers), 0o600))
	_, all, err := importer.Receptions(t.Context(), file)
	must(t, err)

	var got []string
	for _, topic := range topics {
		if all[0].Pattern.MatchString(topic) {
			got = append(got, topic)
		}
	}
	return strings.Join(got, " ")
}
