//go:build servers

package consumers_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/outboxgen/outboxgen/internal/testutil/storetest"
	"github.com/outboxgen/outboxgen/runtime/inbox"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

// testSetSharesEveryHeader gives one of three messages another value, or none, in one header at a
// time. The store's middleware runs once for a set, so that message must be in a set of its own.
func (s *suite[Tx]) testSetSharesEveryHeader() {
	propagated := []string{"tenant", "region", "user"}
	storetest.Use(s.store,
		func(ctx context.Context, _ Tx, next func(context.Context) error) error {
			return next(ctx)
		})

	var sets [][]int
	config := unsplitSets(10)
	config.Propagate = propagated
	i := consumer(s.store, config, func(ctx context.Context, _ Tx, m *outbox.Message) error {
		return inbox.JoinSet(ctx, m, 0, func(ctx context.Context, all numbers) error {
			var set []int
			for _, d := range all {
				n, _ := strconv.Atoi(string(d.Message.Payload))
				set = append(set, n)
				for _, name := range propagated {
					got, want := outbox.HeaderFromContext(ctx, name), d.Message.Headers[name]
					if got != want {
						s.Errorf("the set of message %d has the %s %q, want %q", n, name, got, want)
					}
				}
			}
			sets = append(sets, set)
			return nil
		})
	})

	headers := append(slices.Clone(propagated), "unlisted")
	for _, header := range headers {
		for odd, want := range []string{"[[0] [1 2]]", "[[0] [1] [2]]", "[[0 1] [2]]"} {
			if header == "unlisted" {
				want = "[[0 1 2]]"
			}
			all := keyed("aaa")
			for _, m := range all {
				m.Headers = map[string]string{}
				for _, name := range headers {
					m.Headers[name] = "usual"
				}
			}
			all[odd].Headers[header] = "other"
			if odd == 1 {
				delete(all[odd].Headers, header)
			}

			sets = nil
			deliverSet(s.Context(), i, all...)
			equal(s.T, fmt.Sprintf("sets if message %d differs in its %s", odd, header), sets, want)
		}
	}
}
