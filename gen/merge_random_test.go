//go:build servers

package gen_test

import (
	"testing"
)

func TestChangesToDifferentDeclarationsMergeWithoutUnionDriver(t *testing.T) {
	t.Parallel()
	mergeAllPairs(t, mergeBase, branchEdits)
}

func TestJobsAndEndpointsMergeWithoutUnionDriver(t *testing.T) {
	t.Parallel()
	mergeAllPairs(t, reviewed+`
jobs:
  mail.send@1: {args: {mail_id: uuid}}

  ledger.close@1: {}

endpoints:
  order.create: {scope: caller, route: POST /orders, request: {total: int64}}

  order.pay: {scope: none, route: POST /payments}
`, []branchEdit{
		{"job-changed", "mail_id: uuid}", "mail_id: uuid, n: int64}, timeout: 5s"},
		{"job-in-middle", "  ledger.", "  mail.count@1: {}\n\n  ledger."},
		{"job-at-end", "\nendpoints:", "  mail.delete_expired@1: {}\n\nendpoints:"},
		{"endpoint-changed", "{total: int64}", "{total: int64, n: int64}, ttl: 48h"},
		{"endpoint-in-middle", "  order.pay", "  a: {scope: none, route: PUT /a}\n\n  order.pay"},
		{"endpoint-at-end", "/payments}\n", "/payments}\n  b: {scope: none, route: PUT /b}\n"},
	})
}
