//go:build servers

package sqlc

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestARunHasALimitAndStopsWithItsContext(t *testing.T) {
	t.Parallel()
	c := fake(t, "v1.31.1", "exec sleep 60")
	c.Timeout = 300 * time.Millisecond
	if _, err := c.Compile(t.Context(), "", input()); err == nil ||
		!strings.Contains(err.Error(), "took longer than 300ms") {
		t.Errorf("got error %v, want one about the limit", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Compile(ctx, "", input()); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v, want that of the context", err)
	}
}
