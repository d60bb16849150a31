package propagation_test

import (
	"context"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/propagation"
)

func TestLongValueIsRefusedOnlyWhereItIsFirstEnqueued(t *testing.T) {
	t.Parallel()
	names, long := []string{"tenant"}, strings.Repeat("a", 1025)
	withLong := map[string]string{"tenant": long}
	handlers := propagation.Only(t.Context(), names, withLong)

	for name, c := range map[string]struct {
		ctx        context.Context
		given      map[string]string
		isAccepted bool
	}{
		"as an option":           {t.Context(), withLong, false},
		"in a context":           {propagation.With(t.Context(), "tenant", long), nil, false},
		"changed by the handler": {propagation.With(handlers, "tenant", long+"a"), nil, false},
		"inherited":              {handlers, nil, true},
		"beside a new header":    {propagation.With(handlers, "request", "1"), nil, true},
		"inherited and repeated": {handlers, withLong, true},
	} {
		got, err := propagation.Add(c.given, propagation.Of(c.ctx), names)
		if (err == nil) != c.isAccepted || c.isAccepted && got["tenant"] != long {
			t.Errorf("%s: got %d bytes and error %v", name, len(got["tenant"]), err)
		}
	}
}
