//go:build servers

package console_test

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/integration/feature/console/sample"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// parkOrders makes a consumer park each order, and returns their ids.
func (w *world) parkOrders(orders ...sample.Order) (ids []string) {
	for _, o := range orders {
		id, err := w.Enqueue(w.Context(), o)
		w.must(err)
		ids = append(ids, id.String())
	}
	refusal := outbox.Permanent(errors.New("the order is not valid"))
	consumer := w.Consumer(sample.Consumers[0], func(sample.Order) error { return refusal })
	w.drain(func(ctx context.Context, m *outbox.Message) error {
		if int(m.Version) != sample.Placed.Version {
			return refusal
		}
		_, err := consumer.Handle(ctx, m)
		return err
	})
	return ids
}

func TestKeyIsShownOnlyIfItsFieldIsPublic(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		const public = `order "7" & é`
		long := strings.Repeat("x", 1<<16)
		unknown := sample.Placed
		unknown.Version = 9
		ids := w.parkOrders(
			sample.Order{Type: sample.Placed, Key: secret + "@mail", Email: secret + "@mail"},
			sample.Order{Type: sample.Placed, Key: public, SKU: public},
			sample.Order{Type: sample.Placed, Key: secret + "-in-no-field"},
			// The key's field follows more text than a page shows.
			sample.Order{Type: sample.Placed, Key: "42", Total: 42, SKU: long},
			sample.Order{Type: unknown, Key: secret + "-unknown", SKU: secret + "-unknown"},
		)
		linkedKeys := func(address string) (keys []string) {
			for _, key := range w.get(address).lacks(secret).all(`href="key\?key=(.*?)"`) {
				key, err := url.QueryUnescape(key)
				w.must(err)
				keys = append(keys, key)
			}
			slices.Sort(keys)
			return keys
		}

		w.want("keys", linkedKeys("parked"), []string{"42", public})
		w.want("keys, newest first", linkedKeys("parked?order=newest"), []string{"42", public})
		w.want("keys of an unknown version", linkedKeys("dead"), []string{})
		for i, want := range [][]string{{}, {public}, {}, {"42"}, {}} {
			w.want("key on the page", linkedKeys("event?id="+ids[i]), want)
		}
		page := w.get("event?id=" + ids[3])
		w.want("size", page.all(`<dt>Size</dt><dd>(655)\d\d bytes`), "[655]")
		w.want("source is masked", page.all(`<dt>Source</dt><dd>(<span)`), "[]")

		w.want("keys to confirm", linkedKeys("confirm?do=inbox+replay"), []string{"42", public})

		revealed := w.post("reveal", "reason=x&back=parked").has(secret + "@mail")
		w.want("links after a reveal", len(revealed.all(`href="key\?key=(.*?)"`)), 2)
		revealed.lacks("key?key=" + secret)
		w.get("event?id=" + ids[0]).has(secret + "@mail").lacks("key?key=")
		w.get("event?id=" + ids[3]).has("key?key=42")
	})
}

func TestListsLeaveLargePayloadsUnread(t *testing.T) {
	eachEngine(t, "payments", func(w *world) {
		ids := w.parkOrders(
			sample.Order{Type: sample.Placed, Key: "41", Total: 41},
			sample.Order{Type: sample.Placed, Key: "42", Total: 42, SKU: strings.Repeat("x", 1e6)},
		)
		const link = `href="key\?key=(.*?)"`
		w.want("keys in the list", w.get("parked").all(link), []string{"41"})
		w.want("key on the page", w.get("event?id="+ids[1]).all(link), []string{"42"})
	})
}
