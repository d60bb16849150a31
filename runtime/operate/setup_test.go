package operate_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/outboxgen/outboxgen/internal/runtime/store/memstore"
	"github.com/outboxgen/outboxgen/internal/testutil/servicetest"
	"github.com/outboxgen/outboxgen/runtime/operate"
	"github.com/outboxgen/outboxgen/runtime/outbox"
)

func TestSetupIsRetriedOnlyWhileTheBrokerIsUnreachable(t *testing.T) {
	connecting, denied := errors.New("connecting"), errors.New("denied")
	for _, command := range []string{"relay", "consume"} {
		for want, results := range map[string][]error{
			"connecting": {outbox.ErrUnreachable, context.DeadlineExceeded, nil},
			"denied":     {outbox.ErrUnreachable, denied},
			"":           {outbox.ErrUnreachable}, // followed by a shutdown
		} {
			ctx, cancel := context.WithCancel(t.Context())
			var stderr strings.Builder
			broker := &servicetest.Transport{
				Setup: func(context.Context) (err error) {
					if len(results) == 0 {
						cancel()
						return ctx.Err()
					}
					err, results = results[0], results[1:]
					return err
				},
				Connect: func(context.Context) (outbox.Publisher, error) {
					return nil, connecting
				},
				Subscribe: func(string) (subscriberFunc, error) { return nil, connecting },
			}
			c := servicetest.OnBroker(memstore.New(1), broker, nil, "a")
			code := operate.Run(ctx, c, operate.Process{Args: []string{command}, Stderr: &stderr})
			cancel()
			if len(results) > 0 || !strings.Contains(stderr.String(), want) ||
				(code == operate.ExitOK) != (want == "") {
				t.Errorf("%s: got exit code %d and %q, want %q", command, code, &stderr, want)
			}
		}
	}
}
