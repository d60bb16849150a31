package scaffold

import (
	"testing"
)

func TestServiceOf(t *testing.T) {
	t.Parallel()
	for importPath, want := range map[string]string{
		"github.com/acme/orders": "acme/orders", "example.org/orders": "orders", "orders": "orders",
		"github.com/acme/orders/v2":             "acme/orders",
		"github.com/acme/mono/services/billing": "services/billing",
		"example.org":                           "example.org", "corp/team/app": "team/app",
	} {
		if got := serviceOf(importPath); got != want {
			t.Errorf("%s: got %q, want %q", importPath, got, want)
		}
	}
}
